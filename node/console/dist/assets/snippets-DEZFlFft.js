import{t}from"./sample-DPMJ1w2y.js";var e=[`miniProgram`,`web`,`node`],n=`const { data } = await app.database().collection('${t}').limit(10).get();`;function r(t,{host:e,protocol:r},i=n){let a=r.slice(0,-1);return{web:{install:`npm install @cloudbase/js-sdk`,code:`import cloudbase from '@cloudbase/js-sdk';

const app = cloudbase.init({ env: '${t}' });
app.registerHost('${e}', '${a}');
await app.auth().signInAnonymously();
${i}`},node:{install:`npm install @cloudbase/node-sdk
yunbase key create --env ${t}`,code:`const tcb = require('@cloudbase/node-sdk');

const app = tcb.init({
  env: '${t}',
  secretId: process.env.YUNBASE_SECRET_ID,
  secretKey: process.env.YUNBASE_SECRET_KEY,
  serviceUrl: '${a}://${e}/admin',
});
${i}`}}}export{r as n,e as t};