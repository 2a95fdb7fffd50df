// A thread with the stand-in for WeChat's sign-in. On the thread of the phones, its answers would wait for their TLS handshakes.
'use strict';

const { parentPort, workerData } = require('node:worker_threads');
const { startStandIn } = require('../../../node/tests/wechat/stand-in');

startStandIn(workerData).then(({ url }) => parentPort?.postMessage(url));
