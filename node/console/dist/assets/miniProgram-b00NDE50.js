import{n as e}from"./commandLine-CTVZtvyV.js";import{t}from"./sample-5bF3eU9Y.js";var n=`wx-cloud.js`,r=`/sdk/${n}`,i=(e,{origin:t})=>`require('./${n}').install({ url: '${t}' });
wx.cloud.init({ env: '${e}' });`,a=(e,n)=>`${i(e,n)}

wx.cloud.database().collection('${t}').get()
  .then(({ data }) => console.log(data), console.error);`;function o(t,{origin:n}){return`yunbase migrate . --url ${e(n)}
yunbase deploy --target ${e(n)} --env ${e(t)}`}function s({hostname:e}){return/(^|\.)localhost$|^127(\.\d+){3}$|^\[::1\]$/.test(e)}function c(e){let t=e.hostname.includes(`.`)&&!/^[\d.]+$/.test(e.hostname);return e.protocol===`https:`&&t&&!s(e)}var l=[`request`,`socket`,`uploadFile`,`downloadFile`];function u({host:e}){return l.map(t=>({kind:t,address:`${t===`socket`?`wss`:`https`}://${e}`}))}export{a,o as c,u as i,r as n,i as o,c as r,s,n as t};