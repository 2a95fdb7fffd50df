import{n}from"./commandLine-BqbaFByg.js";import{t}from"./sample-aLbD_6PU.js";var e=`wx-cloud.js`,r=`/sdk/${e}`,i=(n,{origin:t})=>`require('./${e}').install({ url: '${t}' });
wx.cloud.init({ env: '${n}' });`,a=(n,e)=>`${i(n,e)}

wx.cloud.database().collection('${t}').get()
  .then(({ data }) => console.log(data), console.error);`;function o(t,{origin:e}){return`yunbase migrate . --url ${n(e)}
yunbase deploy --target ${n(e)} --env ${n(t)}`}function s({hostname:n}){return/(^|\.)localhost$|^127(\.\d+){3}$|^\[::1\]$/.test(n)}function c(n){let t=n.hostname.includes(`.`)&&!/^[\d.]+$/.test(n.hostname);return n.protocol===`https:`&&t&&!s(n)}var l=[`request`,`socket`,`uploadFile`,`downloadFile`];function u({host:n}){return l.map(t=>({kind:t,address:`${t===`socket`?`wss`:`https`}://${n}`}))}export{a,o as c,u as i,r as n,i as o,c as r,s,e as t};