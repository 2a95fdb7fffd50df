import{a}from"./manual-DIYqBDUZ.js";import{t}from"./sample-e1Nnrm_C.js";var n=`wx-cloud.js`,r=`/sdk/${n}`,i=(a,{origin:t})=>`require('./${n}').install({ url: '${t}' });
wx.cloud.init({ env: '${a}' });`,e=(a,n)=>`${i(a,n)}

wx.cloud.database().collection('${t}').get()
  .then(({ data }) => console.log(data), console.error);`;function o(t,{origin:n}){return`yunbase migrate . --url ${a(n)}
yunbase deploy --target ${a(n)} --env ${a(t)}`}function s({hostname:a}){return/(^|\.)localhost$|^127(\.\d+){3}$|^\[::1\]$/.test(a)}function c(a){let t=a.hostname.includes(`.`)&&!/^[\d.]+$/.test(a.hostname);return a.protocol===`https:`&&t&&!s(a)}var l=[`request`,`socket`,`uploadFile`,`downloadFile`];function u({host:a}){return l.map(t=>({kind:t,address:`${t===`socket`?`wss`:`https`}://${a}`}))}export{e as a,o as c,u as i,r as n,i as o,c as r,s,n as t};