// A to-do list through the official @cloudbase/node-sdk: the SDK is unmodified, only its endpoint differs.
// usage: node index.js path/to/dev.json [label]
'use strict';

const { execFileSync } = require('node:child_process');
const crypto = require('node:crypto');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const assert = require('node:assert');
// Without this variable the SDK looks up the vendor's metadata host.
process.env.TENCENTCLOUD = 'true';
const tcb = require('@cloudbase/node-sdk');

const dev = JSON.parse(fs.readFileSync(process.argv[2], 'utf8'));
const label = process.argv[3] || 'run';

// One client for each node: any of them takes any request.
function clients() {
  return dev.http.map((url) =>
    tcb.init({ env: dev.env, secretId: dev.secretId, secretKey: dev.secretKey, serviceUrl: `${url}/admin` }),
  );
}

// An app in production would put the nodes behind one name; here a dead node is simply passed over.
async function onAnyNode(apps, work) {
  let last;
  for (const app of apps) {
    try {
      return await work(app.database(), app);
    } catch (error) {
      if (!['ECONNREFUSED', 'ECONNRESET'].includes(error.code)) throw error;
      last = error;
    }
  }
  throw last;
}

// Deploys the cloud function of this folder, with the packages of this app. When it is live already, nothing happens.
function deployFunction() {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-sample-'));
  try {
    const certificate = path.join(folder, 'certificate');
    fs.cpSync(path.join(__dirname, 'functions', 'certificate'), certificate, { recursive: true });
    // The folder that has the SDK has what it needs, too, and thousands of files that nobody loads.
    const modules = path.resolve(path.dirname(require.resolve('@cloudbase/node-sdk/package.json')), '../..');
    const filter = (file) => !/(\.bin|core-js-pure)$/.test(file);
    fs.cpSync(modules, path.join(certificate, 'node_modules'), { recursive: true, filter });
    const words = ['fn', 'deploy', certificate, '--target', path.dirname(path.resolve(process.argv[2]))];
    execFileSync(process.env.YUNBASE_BIN || 'yunbase', words, { stdio: ['ignore', 'ignore', 'inherit'] });
  } finally {
    fs.rmSync(folder, { recursive: true, force: true });
  }
}

async function main() {
  const apps = clients();
  await onAnyNode(apps, async (db) => {
    try {
      await db.createCollection('todos');
    } catch (error) {
      if (error.code !== 'DATABASE_COLLECTION_ALREADY_EXIST') throw error;
    }
  });

  const { id } = await onAnyNode(apps, (db) =>
    db.collection('todos').add({ title: `learn yunbase (${label})`, done: false, priority: 3, tags: ['cloud'] }),
  );
  console.log(`added      ${id}`);

  await onAnyNode(apps, (db) =>
    db.collection('todos').doc(id).update({ done: true, tags: db.command.push(['rust']), doneAt: db.serverDate() }),
  );

  const { data } = await onAnyNode(apps.toReversed?.() ?? apps.slice().reverse(), (db) => {
    const _ = db.command;
    return db.collection('todos').where({ done: true, priority: _.gte(3).and(_.lt(5)) }).orderBy('doneAt', 'desc').get();
  });
  const mine = data.find((todo) => todo._id === id);
  assert.ok(mine, 'a write is seen by the next read, through whichever node');
  assert.deepStrictEqual(mine.tags, ['cloud', 'rust']);
  assert.ok(mine.doneAt instanceof Date);
  console.log(`found      ${data.length} done, the newest: ${data[0].title}`);

  // A picture for the to-do: stored through one node, its chunks on all three, read through another.
  const picture = crypto.randomBytes(300_000);
  const { fileID } = await onAnyNode(apps, (db, app) =>
    app.uploadFile({ cloudPath: `todos/${id}.png`, fileContent: picture }),
  );
  const { fileContent } = await onAnyNode(apps.slice().reverse(), (db, app) => app.downloadFile({ fileID }));
  assert.ok(picture.equals(fileContent), 'a file reads back byte for byte, through whichever node');
  console.log(`stored     ${fileID} (${fileContent.length} bytes)`);

  // A cloud function reads the to-do and writes a file: it runs on whichever node is asked.
  deployFunction();
  const { result } = await onAnyNode(apps, (db, app) => app.callFunction({ name: 'certificate', data: { id } }));
  const certificate = await onAnyNode(apps.slice().reverse(), (db, app) => app.downloadFile({ fileID: result.fileID }));
  assert.strictEqual(certificate.fileContent.toString(), `This is to certify: "learn yunbase (${label})" is done.\n`);
  console.log(`called     certificate -> ${result.fileID}`);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
