import{t as e}from"./sample-5bF3eU9Y.js";var t=[`miniProgram`,`web`,`node`],n=`const { data } = await app.database().collection('${e}').limit(10).get();`;function r(e,{host:t,protocol:r},i=n){let a=r.slice(0,-1);return{web:{install:`npm install @cloudbase/js-sdk`,code:`import cloudbase from '@cloudbase/js-sdk';

const app = cloudbase.init({ env: '${e}' });
app.registerHost('${t}', '${a}');
await app.auth().signInAnonymously();
${i}`},node:{install:`npm install @cloudbase/node-sdk
yunbase key create --env ${e}`,code:`const tcb = require('@cloudbase/node-sdk');

const app = tcb.init({
  env: '${e}',
  secretId: process.env.YUNBASE_SECRET_ID,
  secretKey: process.env.YUNBASE_SECRET_KEY,
  serviceUrl: '${a}://${t}/admin',
});
${i}`}}}export{r as n,t};