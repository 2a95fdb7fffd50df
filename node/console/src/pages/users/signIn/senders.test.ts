import { expect, test } from 'vitest';
import type { CodeSender } from '@/api/types';
import { type Draft, draftOf, type Problem, problemOf, requestOf } from './senders';

const stored: CodeSender = {
  channel: 'sms',
  provider: 'tencent',
  url: '',
  from: '小店',
  user: 'AKID',
  template: '7',
  subject: '',
  notice: '8',
  appId: '14',
  variables: ['code', 'min'],
  function: '',
  countries: ['86', '852'],
  dailyLimit: 50,
  hasSecret: true,
  updatedAtMs: 1,
};

test('an unchanged form sends the stored settings without a secret', () => {
  const request = requestOf('demo', 'sms', 'tencent', draftOf(stored, 'tencent'));
  expect(request).toEqual({ env: 'demo', sender: { ...stored, hasSecret: undefined, updatedAtMs: undefined }, secret: '' });
});

test('another provider keeps only the limits', () => {
  const { sender } = requestOf('demo', 'sms', 'function', draftOf(stored, 'function'));
  expect(sender).toMatchObject({ user: '', template: '', variables: [], countries: ['86', '852'], dailyLimit: 50 });
});

test.each<[Partial<Draft>, Problem | undefined]>([
  [{ from: '另一家' }, undefined],
  [{ appId: ' ' }, 'incomplete'],
  [{ user: 'other' }, 'secret'],
  [{ url: 'https://sms.example.com' }, 'secret'],
  [{ user: 'other', secret: 'key' }, undefined],
  [{ variables: 'min' }, 'variables'],
  [{ variables: 'code, name' }, 'variables'],
  [{ countries: '+86，852、1' }, undefined],
  [{ countries: 'CN' }, 'countries'],
  [{ dailyLimit: '0' }, 'dailyLimit'],
])('an SMS sender with %j has the problem %s', (change, problem) => {
  expect(problemOf(stored, 'tencent', { ...draftOf(stored, 'tencent'), ...change })).toBe(problem);
});

test.each<[Partial<Draft>, Problem | undefined]>([
  [{}, undefined],
  [{ url: 'smtp.example.com' }, 'smtpUrl'],
  [{ secret: 'password' }, 'user'],
  [{ template: 'Welcome' }, 'template'],
])('an SMTP sender with %j has the problem %s', (change, problem) => {
  const draft = { ...draftOf(undefined, 'smtp'), url: 'smtps://smtp.example.com', from: 'shop@example.com', ...change };
  expect(problemOf(undefined, 'smtp', draft)).toBe(problem);
});
