// The app of `busy-day` with a checkout. Usage: project.js FOLDER FUNCTIONS writes it and puts its packages into npm's cache.
'use strict';

const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const { writeFunction, writeProject } = require('../busy-day/project');

const CANCEL_AFTER_MS = 30_000;

/** Each is idempotent and declared `repeatable`, so that a call runs again if its node fails. */
const BODIES = {
  order: `const { number, item, count, amount } = event;
  await db.runTransaction(async (transaction) => {
    if ((await transaction.collection('orders').where({ _id: number }).get()).data.length) return;
    const stocked = transaction.collection('items').doc(item);
    await stocked.update({ data: { stock: (await stocked.get()).data.stock - count } });
    await transaction.collection('orders').add({ data: { _id: number, _openid: caller, item, count, amount, status: 'open', createdAt: new Date() } });
  });
  const result = await cloud.cloudPay.unifiedOrder({
    body: item, outTradeNo: number, totalFee: amount, spbillCreateIp: '127.0.0.1', envId: cloud.getWXContext().ENV, functionName: 'paid',
  });
  if (result.resultCode !== 'SUCCESS') throw new Error(JSON.stringify(result));`,
  paid: `await db.runTransaction(async (transaction) => {
    const order = transaction.collection('orders').doc(event.outTradeNo);
    if ((await order.get()).data.status !== 'open') return;
    await order.update({ data: { status: 'paid' } });
    await transaction.collection('receipts').add({ data: { number: event.outTradeNo, amount: event.totalFee, transaction: event.transactionId } });
  });
  return { errcode: 0 };`,
  cancel: `const result = await db.collection('ticks').add({ data: { ms: Date.now() } });
  const overdue = await db.collection('orders').where({ status: 'open', createdAt: db.command.lt(new Date(Date.now() - ${CANCEL_AFTER_MS})) }).get();
  for (const { _id, item, count } of overdue.data) {
    const closed = await cloud.cloudPay.closeOrder({ outTradeNo: _id });
    // The SDK overwrites errCode with 0. An order does not exist at WeChat Pay if an outage interrupted its call.
    if (closed.resultCode !== 'SUCCESS' && closed.errCodeDes !== 'no such order') continue;
    await db.runTransaction(async (transaction) => {
      const order = transaction.collection('orders').doc(_id);
      if ((await order.get()).data.status !== 'open') return;
      await order.update({ data: { status: 'canceled' } });
      await transaction.collection('items').doc(item).update({ data: { stock: db.command.inc(count) } });
    });
  }`,
};

/**
 * The run has no network, so its deploys install from the cache.
 * @param {string} folder
 */
function cachePackages(folder) {
  const sets = fs.readdirSync(folder).map((name) => JSON.stringify(JSON.parse(fs.readFileSync(`${folder}/${name}/package.json`, 'utf8')).dependencies));
  for (const dependencies of new Set(sets)) {
    const cwd = fs.mkdtempSync(`${folder}-packages-`);
    fs.writeFileSync(`${cwd}/package.json`, `{"dependencies":${dependencies}}`);
    execFileSync('npm', ['install', '--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'], { cwd });
    fs.rmSync(cwd, { recursive: true });
  }
}

if (require.main === module) {
  const [folder, count] = process.argv.slice(2);
  writeProject(folder, Number(count));
  for (const [name, body] of Object.entries(BODIES)) {
    writeFunction(folder, name, body);
    const triggers = name === 'cancel' ? [{ name, type: 'timer', config: '*/5 * * * * * *' }] : [];
    fs.writeFileSync(`${folder}/${name}/config.json`, JSON.stringify({ timeout: 20, repeatable: true, triggers }));
  }
  cachePackages(folder);
}

module.exports = { CANCEL_AFTER_MS };
