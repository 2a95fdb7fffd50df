// Copies a file with 64 inserts of 16 KiB at random offsets. Usage: edit-file.js FROM TO
'use strict';

const { randomBytes, randomInt } = require('node:crypto');
const fs = require('node:fs');

const content = fs.readFileSync(process.argv[2]);
const offsets = Array.from({ length: 64 }, () => randomInt(content.length)).sort((a, b) => a - b);
const pieces = offsets.flatMap((offset, at) => [content.subarray(offsets[at - 1] ?? 0, offset), randomBytes(16384)]);
fs.writeFileSync(process.argv[3], Buffer.concat([...pieces, content.subarray(offsets.at(-1))]));
