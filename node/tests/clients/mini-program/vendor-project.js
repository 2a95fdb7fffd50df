// A project written for the vendor's cloud, with file ids in every kind of view.
'use strict';

const OLD = 'cloud://shop-1a2b3c.7368-shop-1a2b3c-1250000000';
const PROJECT = {
  'project.config.json': '\ufeff{ // written by the developer tools\r\n"miniprogramRoot": "miniprogram/"}',
  'miniprogram/app.json': '{"pages": ["pages/index/index"]}',
  'miniprogram/app.js': "import { db } from './db.js';\r\nApp({ db });\r\n",
  'miniprogram/db.js': "wx.cloud.init({ env: 'shop-1a2b3c' });\nexport const db = wx.cloud.database();\n",
  'miniprogram/pages/index/index.json': '{"usingComponents": {"photo": "/components/photo"}}',
  'miniprogram/pages/index/index.js': `Page({
    data: { teas: [], one: 1, two: 2, yunbase: 'mine', layout: 'row' },
    async onLoad() { this.setData({ teas: (await getApp().db.collection('teas').orderBy('_id', 'asc').get()).data }); },
    ask() { wx.cloud.callContainer({}); },
  });`,
  'miniprogram/pages/index/index.wxml': `<import src="/templates/row.wxml"/>
    <text class="own">{{yunbase}}</text>
    <image class="literal" src="${OLD}/图片/logo 1.png"/>
    <image class="mixed" src='${OLD}/{{one}}{{two}}{{absent}}.png'/>
    <image class="local" src="{{absent}}/icons/{{one + two}}.png"/>
    <block wx:for="{{teas}}" wx:key="_id">
      <template is="{{layout}}" data="{{...item}}"/>
      <photo wx:if="{{item.picture}}" source="{{item.picture}}"/>
    </block>`,
  'miniprogram/templates/row.wxml': '<template name="row"><view class="tea"><text>{{name}}</text><include src="picture.wxml"/></view></template>',
  'miniprogram/templates/picture.wxml': `<image src="{{picture || '/icons/none.png'}}"/>`,
  'miniprogram/components/photo.json': '{"component": true}',
  'miniprogram/components/photo.js': 'Component({ properties: { source: String } });',
  'miniprogram/components/photo.wxml': '<video class="clip" poster="{{source}}"/>',
};

module.exports = { OLD, PROJECT };
