// Runs every shape on yunbase alone, for `../train.sh`. Usage: train.js DEV_FOLDER DUMP_FOLDER
'use strict';

const { INDEXES, writeDump } = require('./data');
const { shapes } = require('./shapes');
const { Yunbase } = require('./yunbase');

const ORDERS = 20_000;
const ROUNDS = 5;

async function main() {
  const [folder, dump] = process.argv.slice(2);
  const yunbase = new Yunbase(folder);
  await yunbase.signIn();
  writeDump(dump, ORDERS, yunbase.endUser.openid);
  await yunbase.load(dump, INDEXES);
  for (const { query } of shapes(ORDERS)) {
    for (let round = 0; round < ROUNDS; round++) await yunbase.run(typeof query === 'function' ? query(round) : query);
  }
}

main().catch((error) => {
  console.error(`error: ${error.message}`);
  process.exitCode = 1;
});
