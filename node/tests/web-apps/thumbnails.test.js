'use strict';
// Thumbnails, compared with those that sharp makes of the same pictures.

const assert = require('node:assert/strict');
const { createRequire } = require('node:module');
const path = require('node:path');
const { before, test } = require('node:test');
const { crc32 } = require('node:zlib');
const { cli, createEnv, env, packages, secretId, secretKey, urls } = require('./harness');

const sharp = packages('sharp');
const sdk = createRequire(path.resolve(process.env.YUNBASE_NPM_DIR, 'package.json'))('@cloudbase/node-sdk');
const app = sdk.init({ env, secretId, secretKey, serviceUrl: `${urls[0]}/admin` });

/** No turn or reflection of it looks the same. */
function picture(width = 300, height = 200) {
  const pixels = Buffer.alloc(width * height * 3).map((_, at) => {
    const [x, y] = [Math.floor(at / 3) % width / width, Math.floor(at / 3 / width) / height];
    return 255 * [x, y, x * y][at % 3];
  });
  return sharp(pixels, { raw: { width, height, channels: 3 } });
}

async function stored(cloudPath, fileContent) {
  const { fileID } = await app.uploadFile({ cloudPath, fileContent });
  return (await app.getTempFileURL({ fileList: [fileID] })).fileList[0].tempFileURL;
}

async function assertLooksLike(url, expected, format) {
  const response = await fetch(url);
  const bytes = Buffer.from(await response.arrayBuffer());
  assert.equal(response.headers.get('content-type'), `image/${format}`, `${url}: ${bytes}`);
  const [ours, theirs] = await Promise.all([sharp(bytes), expected].map((image) => image.raw().toBuffer({ resolveWithObject: true })));
  for (const side of ['width', 'height', 'channels']) assert.equal(ours.info[side], theirs.info[side], `${side} of ${url}`);
  const difference = ours.data.reduce((sum, value, at) => sum + Math.abs(value - theirs.data[at]), 0) / ours.data.length;
  assert.ok(difference < 4, `${url} differs by ${difference}`);
  return sharp(bytes).metadata();
}

before(() => createEnv());

test('each step gives the picture that sharp gives', async () => {
  const source = await picture().jpeg().toBuffer();
  const url = await stored('a.jpg', source);
  for (const [steps, apply, format = 'jpeg'] of [
    ['imageMogr2/thumbnail/150x', (image) => image.resize(150)],
    ['imageMogr2/thumbnail/x50', (image) => image.resize(null, 50)],
    ['imageMogr2/thumbnail/60x60', (image) => image.resize(60, 60, { fit: 'inside' })],
    ['imageMogr2/thumbnail/900x900>', (image) => image],
    ['imageMogr2/thumbnail/!60x60r', (image) => image.resize(60, 60, { fit: 'outside' })],
    ['imageMogr2/thumbnail/60x80!', (image) => image.resize(60, 80, { fit: 'fill' })],
    ['imageMogr2/thumbnail/!50p/format/png', (image) => image.resize(150), 'png'],
    ['imageMogr2/crop/80x40/gravity/southeast', (image) => image.extract({ left: 220, top: 160, width: 80, height: 40 })],
    ['imageMogr2/rotate/90|imageMogr2/format/webp/quality/90', (image) => image.rotate(90), 'webp'],
    ['imageView2/1/w/50/h/50/q/90', (image) => image.resize(50, 50)],
    ['imageView2/2/w/90', (image) => image.resize(90)],
  ]) {
    await assertLooksLike(`${url}&${steps}`, apply(sharp(source)), format);
  }
});

test('photographs are turned upright and lose their metadata, and transparency stays', async () => {
  for (let orientation = 1; orientation <= 8; orientation++) {
    const source = await picture().withMetadata({ orientation }).jpeg().toBuffer();
    const url = await stored('turned.jpg', source);
    const { exif } = await assertLooksLike(`${url}&imageMogr2/thumbnail/60x`, sharp(source).autoOrient().resize(60), 'jpeg');
    assert.equal(exif, undefined);
  }
  for (const format of ['png', 'webp']) {
    const source = await picture().ensureAlpha(0.8)[format]().toBuffer();
    await assertLooksLike(`${await stored(`a.${format}`, source)}&imageMogr2/thumbnail/150x`, sharp(source).resize(150), format);
  }
});

test('what cannot be done is refused by name, and never served as the original', async () => {
  const source = await picture(1, 1).png().toBuffer();
  const huge = Buffer.from(source);
  for (const at of [16, 20]) huge.writeUInt32BE(30000, at);
  huge.writeUInt32BE(crc32(huge.subarray(12, 29)), 29);
  for (const [content, steps, message] of [
    [huge, 'imageMogr2/thumbnail/10x', /pixels/],
    [source, 'imageMogr2/thumbnail/9000x9000!', /pixels/],
    [source, 'imageMogr2/blur/3x3', /blur/],
    [source, 'watermark/2/text/YQ', /watermark/],
    [Buffer.from('text'), 'imageMogr2/thumbnail/10x', /JPEG/],
  ]) {
    const response = await fetch(`${await stored('refused.png', content)}&${steps}`);
    assert.equal(response.status, 400, steps);
    assert.match(await response.text(), message);
  }
});

test('a cached thumbnail follows the access rule and the life of its file', async () => {
  const steps = 'imageMogr2/thumbnail/30x';
  const link = await stored('own.png', await picture().png().toBuffer());
  const plain = `${link.split('?')[0]}?${steps}`;
  const status = async (url, headers) => (await fetch(url, { headers })).status;
  const { headers } = await fetch(plain);
  assert.deepEqual([await status(plain), await status(plain, { 'if-none-match': headers.get('etag') })], [200, 304]);
  await cli('rules', 'set', '_sys.files', 'private');
  const { fileList } = await app.getTempFileURL({ fileList: [`cloud://${env}.${env}/own.png`] });
  const signed = `${fileList[0].tempFileURL}&${steps}`;
  assert.deepEqual([await status(plain), await status(`${link}&${steps}`), await status(signed)], [403, 403, 200]);
  await cli('storage', 'rm', 'own.png');
  assert.equal(await status(signed), 404);
});

test('the temporary URL of a path with a backslash serves its file', async () => {
  assert.equal(await (await fetch(await stored('img\\a.png', Buffer.from('from Windows')))).text(), 'from Windows');
});
