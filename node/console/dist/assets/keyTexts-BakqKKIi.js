function e({secretId:e,secretKey:t,sessionToken:n}){return n?`SDK_SECRET_ID=${e}
SDK_SECRET_KEY=${t}
SDK_SESSION_TOKEN=${n}`:`YUNBASE_SECRET_ID=${e}
YUNBASE_SECRET_KEY=${t}`}function t(e,t,{host:n,protocol:r}){let i=t?`SDK`:`YUNBASE`;return`import tcb from '@cloudbase/node-sdk';

// Without this line and registerHost, the SDK contacts Tencent Cloud.
process.env.TENCENTCLOUD = 'true';
const app = tcb.init({
  env: '${e||`…`}',
  secretId: process.env.${i}_SECRET_ID,
  secretKey: process.env.${i}_SECRET_KEY,${t?`
  sessionToken: process.env.SDK_SESSION_TOKEN,`:``}
  serviceUrl: '${r}//${n}/admin',
});
app.registerHost?.('${n}', '${r.slice(0,-1)}');`}export{e as n,t};