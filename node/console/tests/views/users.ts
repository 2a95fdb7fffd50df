import type { AuditEntry, CodeSender, EndUser } from '../../src/api/types.ts';
import type { Answers } from '../fake.ts';
import type { View } from './index.ts';

const MINUTE = 60_000;
const now = Date.now();

/** An entry of the log of the environment. */
const entry = (minutes: number, action: string, target: string): AuditEntry => ({
  id: `e-${minutes}`,
  atMs: now - minutes * MINUTE,
  by: 'operator:ann',
  from: '203.0.113.7',
  action,
  target,
  outcome: 'ok',
  requestId: '8f2c',
  detail: '',
});

/** A user who was made so many minutes ago. */
function user(minutes: number, changes: Partial<EndUser>): EndUser {
  const createdAtMs = now - minutes * MINUTE;
  return {
    uid: `${createdAtMs.toString(16).padStart(12, '0')}5e8c01d7a94b3f260c1e`,
    username: '',
    name: '',
    createdFrom: 'ANONYMOUS',
    customId: '',
    openid: '',
    unionid: '',
    disabled: false,
    hasPassword: false,
    createdAtMs,
    updatedAtMs: createdAtMs,
    ...changes,
  };
}

export const lin = user(95, {
  username: 'lin.xiaoyu',
  name: '林小雨',
  createdFrom: 'WECHAT',
  openid: 'oGZUI0egBJY1zhBYw2KhdUfwVJJE',
  unionid: 'o6_bmasdasdsad6_2sgVt7hMZOPfL',
  hasPassword: true,
  disabled: true,
  updatedAtMs: now - 12 * MINUTE,
});

const users = [
  user(3, {}),
  user(17, { name: '王磊', createdFrom: 'WECHAT', openid: 'oGZUI0YwbT3kR7qXc9PvLs2NfHdA' }),
  lin,
  user(340, { username: 'warehouse_2', name: 'Warehouse <b>2</b>', createdFrom: 'USERNAME', hasPassword: true }),
  user(1_500, { createdFrom: 'CUSTOM', customId: 'crm-20417', name: 'Ines Okafor' }),
  user(2_900, { username: 'evil\u202egnp.exe', createdFrom: 'USERNAME' }),
  ...Array.from({ length: 60 }, (_, at) =>
    user(4_000 + at * 777, at % 3 ? {} : { createdFrom: 'WECHAT', openid: `oGZUI0${at}aaaa` }),
  ),
];

const mailSender: CodeSender = {
  channel: 'email',
  provider: 'smtp',
  url: 'smtps://smtp.example.com',
  from: 'Shop <noreply@example.com>',
  user: 'noreply@example.com',
  template: 'Your code is {code}.',
  subject: 'Verification code',
  notice: 'An address of your account has changed.',
  appId: '',
  variables: [],
  function: '',
  countries: [],
  dailyLimit: 1000,
  hasSecret: true,
  updatedAtMs: now - 5_000 * MINUTE,
};

/** What a cluster with these users answers. */
export const answers: Answers = {
  'Auth/ListUsers': ({ username, after = '', limit = 100 }) => {
    const rest = users.filter((one) => (username ? one.username === username : one.uid > after));
    return { users: rest.sort((a, b) => (a.uid < b.uid ? -1 : 1)).slice(0, limit), more: rest.length > limit };
  },
  'Auth/ListSessions': ({ uid = '' }) => ({
    uid,
    sessions: [4, 1_400].map((minutes) => ({
      id: `s${minutes}`,
      loginType: minutes > 100 ? 'USERNAME' : 'WECHAT',
      createdAtMs: now - 2 * minutes * MINUTE,
      refreshedAtMs: now - minutes * MINUTE,
      expiresAtMs: now + 31 * 24 * 60 * MINUTE,
    })),
  }),
  'UserAddresses/ListUserAddresses': ({ user = '' }) => ({
    uid: user,
    addresses: [
      { address: 'lin@example.com', isFormer: false, changedAtMs: now - 90 * MINUTE },
      { address: 'lin@example.org', isFormer: true, changedAtMs: now - 90 * MINUTE },
    ],
  }),
  'Auth/ListTicketKeys': () => ({
    keys: [{ privateKeyId: '6f1c9b0e2d7a4c5388e1f0a9d3b2c764', createdAtMs: now - 40_000 * MINUTE }],
  }),
  'Auth/ListWechat': () => ({
    apps: [{ appid: 'wx8f3a1c05d2e97b64', baseUrl: 'https://api.weixin.qq.com', updatedAtMs: now - 9_000 * MINUTE }],
  }),
  'PublishableKeys/ListPublishableKeys': () => ({
    keys: [{ key: 'pk_3b7e51c09a2d4f68b1e0c7d94a5f2e86_demo', createdAtMs: now - 3_000 * MINUTE }],
  }),
  'CodeSenders/ListCodeSenders': () => ({ senders: [mailSender] }),
  'Audit/ReadAudit': () => ({
    entries: [entry(40, 'user.reset_password', lin.uid), entry(12, 'user.disable', lin.uid)],
  }),
};

export const views: View[] = [
  { name: 'users', path: '{env}/users', answers },
  { name: 'users-panel', path: `{env}/users/${lin.uid}`, answers },
  { name: 'users-sign-in', path: '{env}/users/sign-in', answers },
  {
    name: 'users-sign-in-keys',
    path: '{env}/users/sign-in',
    answers,
    prepare: (page) => page.getByRole('button', { name: /Create publishable key|创建可公开密钥/ }).scrollIntoViewIfNeeded(),
  },
  {
    name: 'users-sender-email',
    path: '{env}/users/sign-in',
    answers,
    prepare: (page) =>
      page
        .getByRole('row', { name: /E-mail|邮件/ })
        .getByRole('button', { name: /Change|Set up|配置$/ })
        .first()
        .click(),
  },
  {
    name: 'users-sender-sms',
    path: '{env}/users/sign-in',
    answers,
    prepare: (page) =>
      page
        .getByRole('row', { name: /SMS|短信/ })
        .getByRole('button', { name: /Change|Set up|配置$/ })
        .first()
        .click(),
  },
  {
    name: 'users-create',
    path: '{env}/users',
    answers,
    prepare: async (page) => {
      await page.getByRole('button', { name: /New user|新建用户/ }).click();
      await page.getByRole('button', { name: /Generate|随机生成/ }).click();
    },
  },
  {
    name: 'users-delete',
    path: `{env}/users/${lin.uid}`,
    answers,
    prepare: (page) => page.getByRole('button', { name: /^(Delete|删除)$/ }).click(),
  },
];
