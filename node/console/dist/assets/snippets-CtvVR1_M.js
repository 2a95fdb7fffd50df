import{t}from"./keyTexts-BakqKKIi.js";import{t as e}from"./sample-e1Nnrm_C.js";var n=[`miniProgram`,`web`,`node`],r=`const { data } = await app.database().collection('${e}').limit(10).get();`;function i(e,n,i=r){return{web:{install:`npm install @cloudbase/js-sdk@3.11.4`,code:`import cloudbase from '@cloudbase/js-sdk';

const app = cloudbase.init({ env: '${e}' });
app.registerHost('${n.host}', '${n.protocol.slice(0,-1)}');
await app.auth().signInAnonymously();
${i}`},node:{install:`npm install @cloudbase/node-sdk@4.2.3
yunbase key create --env ${e}`,code:`${t(e,!1,n)}
${i}`}}}export{i as n,n as t};