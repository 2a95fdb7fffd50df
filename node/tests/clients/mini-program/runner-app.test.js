// The page runner on an app that has its own tab bar, a plugin, and a component that updates its page.
'use strict';

const assert = require('node:assert/strict');
const { mkdirSync, mkdtempSync, rmSync, writeFileSync } = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const test = require('node:test');
const { Phone } = require('./runner');

const FILES = {
  'app.json': '{"pages": ["home", "detail", "search"], "tabBar": {"custom": true, "list": [{"pagePath": "home"}]}}',
  'app.js': 'requirePlugin("chat").init({}); App({})',
  'custom-tab-bar/index.wxml': '<text>{{selected}}</text>',
  'custom-tab-bar/index.js': 'Component({ data: { selected: -1 }, methods: { select(selected) { this.setData({ selected }) } } })',
  'home.wxml': '<navigator url="detail">Next</navigator>',
  'home.js': 'Page({ onShow() { this.getTabBar().select(0) } })',
  'detail.wxml': '<text>Detail</text>',
  'search.json': '{"usingComponents": {"x-list": "list"}}',
  'search.wxml': '<x-list query="{{query}}" loads="{{loads}}" bind:load="count"/>',
  'search.js': `Page({ data: { query: { page: 1 }, loads: 0 },
    count() { if (this.data.loads < 5) this.setData({ loads: this.data.loads + 1 }) } })`,
  'list.wxml': '<text>{{query.page}}</text>',
  'list.js': `Component({ properties: { loads: Number, query: { type: Object, observer: 'load' } },
    methods: { load(query, previous) { if (previous) this.triggerEvent('load') } } })`,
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

test('only the pages of the tab bar have one', (t) => {
  const phone = launch(t);
  assert.equal(phone.page.getTabBar().data.selected, 0);
  phone.screen.find('navigator').tap();
  assert.equal(phone.screen.text, 'Detail');
  assert.equal(phone.page.getTabBar(), undefined);
  assert.deepEqual(phone.errors, []);
});

test('the app and its page learn that they are hidden and shown', (t) => {
  const phone = launch(t);
  const events = [];
  for (const name of ['app', 'page']) {
    for (const event of ['onHide', 'onShow']) phone[name][event] = () => events.push(`${name}.${event}`);
  }
  phone.wx.phone.hide();
  phone.wx.phone.show();
  assert.deepEqual(events, ['page.onHide', 'app.onHide', 'app.onShow', 'page.onShow']);
});

test('a call of a plugin is reported, and the app starts', (t) => {
  const { logs, screen } = launch(t);
  assert.deepEqual(logs, [{ level: 'warn', values: ['init of plugin chat was not run'] }]);
  assert.equal(screen.text, 'Next');
});

test('the observer of a property runs only when its value changes', (t) => {
  const phone = launch(t);
  phone.navigate('navigate', 'search');
  phone.page.setData({ query: { page: 2 } });
  assert.equal(phone.screen.text, '2');
  assert.equal(phone.page.data.loads, 1);
});

test('a component can group updates and measure the viewport', async (t) => {
  const phone = launch(t);
  const bar = phone.page.getTabBar();
  bar.groupSetData(() => bar.select(3));
  assert.equal(bar.data.selected, 3);
  const [{ width }] = await new Promise((resolve) => phone.wx.createSelectorQuery().in(bar).selectViewport().boundingClientRect().exec(resolve));
  assert.equal(width, 0);
});
