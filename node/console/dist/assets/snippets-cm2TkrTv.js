import{s as e}from"./hooks-BFvgwuC-.js";var t=`todos`,n=864e5;function r(e=Date.now()){return[[`Learn yunbase`,3,!0,[`cloud`]],[`写一个小程序`,2,!1,[`wechat`,`app`]],[`Kill a node and watch the app keep running`,1,!1,[`cloud`,`fun`]],[`Invite a colleague`,2,!1,[]]].map(([t,r,i,a],o)=>({title:t,priority:{$numberInt:String(r)},done:i,tags:a,due:{$date:{$numberLong:String(e+o*n)}}}))}async function i(n){(await e(n).listCollections({})).documents.some(({name:e})=>e===`todos`)||(await e(n).createCollection({collection:t}),await e(n).setAccess({collection:t,access:{mode:`READONLY`}}),await e(n).insert({collection:t,documents:r()}))}var a=`const { data } = await app.database().collection('${t}').limit(10).get();`;function o(e,{host:t,protocol:n},r=a){let i=n.slice(0,-1);return{miniProgram:{install:`npm install @cloudbase/js-sdk`,code:`import cloudbase from '@cloudbase/js-sdk';

const app = cloudbase.init({ env: '${e}' });
app.registerHost('${t}', '${i}');
await app.auth().signInWithOpenId({ useWxCloud: false });
${r}`},web:{install:`npm install @cloudbase/js-sdk`,code:`import cloudbase from '@cloudbase/js-sdk';

const app = cloudbase.init({ env: '${e}' });
app.registerHost('${t}', '${i}');
await app.auth().signInAnonymously();
${r}`},node:{install:`npm install @cloudbase/node-sdk
yunbase key create --env ${e}`,code:`const tcb = require('@cloudbase/node-sdk');

const app = tcb.init({
  env: '${e}',
  secretId: process.env.YUNBASE_SECRET_ID,
  secretKey: process.env.YUNBASE_SECRET_KEY,
  serviceUrl: '${i}://${t}/admin',
});
${r}`}}}export{t as n,i as r,o as t};