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
const HEIC = Buffer.from('\0\0\0\x18ftypheic\0\0\0\0mif1heic');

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
    ['imageView2/2/w/90/h/0/ignore-error/1', (image) => image.resize(90)],
    ['imageView2/4/w/90/h/80', (image) => image.resize(120, 80)],
    ['imageView2/5/w/90/h/80', (image) => image.resize(90, 80)],
    ['imageMogr2/cut/100x80x30x10/rquality/80', (image) => image.extract({ left: 30, top: 10, width: 100, height: 80 })],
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
    const part = sharp(source).autoOrient().extract({ left: 10, top: 20, width: 120, height: 80 }).resize(60);
    await assertLooksLike(`${url}&imageMogr2/cut/120x80x10x20/thumbnail/60x`, part, 'jpeg');
  }
  for (const format of ['png', 'webp']) {
    const source = await picture().ensureAlpha(0.8)[format]().toBuffer();
    await assertLooksLike(`${await stored(`a.${format}`, source)}&imageMogr2/thumbnail/150x`, sharp(source).resize(150), format);
  }
});

test('pictures with a Display P3 or CMYK profile keep their colors', async () => {
  for (const profile of ['p3', 'cmyk']) {
    const green = sharp({ create: { width: 64, height: 64, channels: 3, background: '#3c9f52' } });
    const source = await green.withIccProfile(profile).jpeg({ quality: 100 }).toBuffer();
    const url = await stored(`${profile}.jpg`, source);
    for (const format of ['jpeg', 'png', 'webp']) {
      await assertLooksLike(`${url}&imageMogr2/thumbnail/32x/format/${format}`, sharp(source).resize(32), format);
    }
  }
});

test('a long screenshot is cropped before it is scaled', async () => {
  const source = await picture(30, 52000).png().toBuffer();
  await assertLooksLike(`${await stored('long.png', source)}&imageView2/1/w/30/h/30`, sharp(source).resize(30, 30), 'png');
});

test('with ignore-error, a failure serves the original, however often it is requested', async () => {
  const plain = (await stored('phone.heic', HEIC)).split('?')[0];
  const url = `${plain}?imageView2/2/w/100/ignore-error/1`;
  for (let count = 0; count < 66; count++) assert.deepEqual(Buffer.from(await (await fetch(url)).arrayBuffer()), HEIC);
  const [own, served] = [(await fetch(plain)).headers, (await fetch(url)).headers];
  for (const name of ['etag', 'content-type', 'content-security-policy']) assert.equal(served.get(name), own.get(name));
  assert.equal((await fetch(url, { headers: { 'if-none-match': own.get('etag') } })).status, 304);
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
    [source, 'imageMogr2/ignore-error/1|watermark/2/text/YQ', /watermark/],
    [HEIC, 'imageMogr2/thumbnail/10x', /HEIC/],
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
  assert.equal(await status(plain, { 'if-modified-since': headers.get('last-modified') }), 200);
  const failing = '/rotate/45/ignore-error/1';
  assert.equal(await status(plain + failing), 200);
  await cli('rules', 'set', '_sys.files', 'private');
  const { fileList } = await app.getTempFileURL({ fileList: [`cloud://${env}.${env}/own.png`] });
  const signed = `${fileList[0].tempFileURL}&${steps}`;
  assert.deepEqual([await status(plain), await status(`${link}&${steps}`), await status(signed)], [403, 403, 200]);
  assert.deepEqual([await status(plain + failing), await status(`${link}&${steps}${failing}`)], [403, 403]);
  const original = await fetch(signed + failing);
  assert.equal((await sharp(await original.arrayBuffer()).metadata()).width, 300);
  assert.match(original.headers.get('cache-control'), /private/);
  await cli('storage', 'rm', 'own.png');
  assert.equal(await status(signed), 404);
});

test('the temporary URL of a path with a backslash serves its file', async () => {
  assert.equal(await (await fetch(await stored('img\\a.png', Buffer.from('from Windows')))).text(), 'from Windows');
});
