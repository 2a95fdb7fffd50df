// The page runner on an app that uses the parts of the framework that the sample does not.
'use strict';

const assert = require('node:assert/strict');
const { mkdirSync, mkdtempSync, rmSync, writeFileSync } = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const test = require('node:test');
const { Phone } = require('./runner');

const FILES = {
  'app.json': '{"pages": ["pages/a", "pages/b"], "usingComponents": {"x-list": "kit/list", "x-item": "/miniprogram_npm/kit/item"}}',
  'app.js': 'import { start } from "lib/start"; App({ onLaunch() { this.count = start } })',
  'lib/start.js': 'export const start = 5',
  'lib/money.wxs': 'var sign = require("./sign.wxs"); module.exports = function (n) { return sign + n }',
  'lib/sign.wxs': 'module.exports = "¥"',
  'lib/row.wxml': '<template name="row"><text class="row">{{label}}</text></template>',
  'unused.wxml': '<view><text></view>',
  'miniprogram_npm/kit/list/index.wxml': '<slot/><text class="size">{{size}}</text>',
  'miniprogram_npm/kit/list/index.js': `Component({ relations: { '../item/index': { type: 'child',
    linked() { this.setData({ size: this.getRelationNodes('../item/index').length }) } } } })`,
  'miniprogram_npm/kit/item/index.wxml': '<view class="item" bindtap="pick">{{name}}</view>',
  'miniprogram_npm/kit/item/index.js': `const named = Behavior({ properties: { name: String } });
    Component({ behaviors: [named], relations: { '../list/index': { type: 'parent' } },
      methods: { pick() { this.triggerEvent('pick', this.data.name) } } })`,
  'pages/a.json': '{"usingComponents": {"x-map": "plugin://maps/map"}}',
  'pages/a.wxml': `<import src="/lib/row"/><wxs module="money" src="../lib/money.wxs"/>
    <x-list><x-item wx:for="{{names}}" wx:key="*this" name="{{item}}" bind:pick="pick"/></x-list>
    <block><template is="row" data="{{label: picked}}"/></block>
    <div id="price">{{price}}</div><view id="money">{{money(price)}}</view><x-map>map</x-map>
    <form bindsubmit="submit"><input name="who"/><button form-type="submit">Send</button></form>
    <button disabled bindtap="fail">Off</button><button bindtap="fail">Fail</button>
    <navigator url="b?id=7">Next</navigator>`,
  'pages/a.js': `Page({ data: { names: ['tea', 'rice'], price: 9.5, picked: '' }, seen: [],
    onShow() { this.seen.push(getApp().count++) },
    pick({ detail }) { this.setData({ picked: detail, names: ['new', ...this.data.names] }) },
    submit({ detail }) { this.setData({ picked: detail.value.who }) },
    fail() { throw new Error('broken handler') } })`,
  'pages/b.wxml': '<view bindtap="back">{{id}} of {{depth}}</view>',
  'pages/b.js': `Component({ methods: {
    onLoad({ id }) { this.setData({ id, depth: getCurrentPages().length }) }, back() { wx.navigateBack() } } })`,
};

const folder = mkdtempSync(path.join(os.tmpdir(), 'yunbase-runner-'));
test.after(() => rmSync(folder, { recursive: true }));
for (const [name, text] of Object.entries(FILES)) {
  mkdirSync(path.dirname(path.join(folder, name)), { recursive: true });
  writeFileSync(path.join(folder, name), text);
}

function launch(t) {
  const phone = new Phone(folder).launch();
  t.after(() => phone.close());
  return phone;
}

test('components, templates and WXS are rendered and updated', (t) => {
  const { screen, errors, logs } = launch(t);
  assert.equal(screen.find('#price').text, '9.5');
  assert.equal(screen.find('#money').text, '¥9.5');
  assert.equal(screen.find('.size').text, '2');
  screen.find('x-list .item', 'rice').tap();
  assert.equal(screen.find('.row').text, 'rice');
  assert.deepEqual(screen.all('.item').map(({ text }) => text), ['new', 'tea', 'rice']);
  assert.match(logs[0].values[0], /plugin:\/\/maps\/map was not found/);
  assert.deepEqual(errors, []);
});

test('a form is submitted, and the error of a handler is recorded', (t) => {
  const { screen, errors } = launch(t);
  screen.find('input').type('Ann');
  screen.find('button', 'Send').tap();
  assert.equal(screen.find('.row').text, 'Ann');
  screen.find('button', 'Off').tap();
  screen.find('button', 'Fail').tap();
  assert.deepEqual(errors.map(({ message }) => message), ['broken handler']);
});

test('each phone has its own app and pages', async (t) => {
  const [phone, other] = [launch(t), launch(t)];
  phone.screen.find('navigator').tap();
  phone.screen.find('view', '7 of 2').tap();
  await phone.retry(() => assert.deepEqual(phone.page.seen, [5, 6]));
  assert.deepEqual(other.page.seen, [5]);
});
