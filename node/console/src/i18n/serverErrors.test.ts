import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ApiError, type ErrorDetails } from '@/api/error';
import texts from './errors.zh.json';
import { translateError } from './serverErrors';

const source = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8');
const translate = (details: Partial<ErrorDetails>) =>
  translateError(texts, new ApiError({ code: 'not_found', message: 'English', ...details }));

test('every error code of the server has a Chinese text', () => {
  const reasons = [...source('../../../common/base/src/error_code.rs').matchAll(/^ +\w+ = "(\w+)",$/gm)].map(([, code]) => code);
  const codes: string[] = JSON.parse(source('../../openapi.json')).components.schemas.Error.properties.code.enum;
  expect(Object.keys(texts.codes).sort()).toEqual([...reasons, ...codes].sort());
  for (const text of Object.values({ ...texts.codes, ...texts.kinds })) expect(text).toMatch(/\p{Script=Han}/u);
});

test('a known cause is written with its parameters, which stay as they are', () => {
  const cause = { kind: 'duplicate_key', parameters: { collection: '{{index}} $&', index: 'phone_1' } };
  expect(translate({ cause })).toEqual({ text: '集合“{{index}} $&”的唯一索引“phone_1”中已有相同的值。', isGeneral: false });
});

test('a wrong password of a repository is named', () => {
  const cause = { kind: 'repository_password_wrong', parameters: {} };
  expect(translate({ code: 'unknown', cause })).toEqual({ text: expect.stringContaining('密码'), isGeneral: false });
});

test('a nested cause is translated if it is known', () => {
  const outer = { kind: 'rule_syntax', parameters: { position: '7', cause: 'expected x' } };
  const cause = { kind: 'rule_symbol', parameters: { expected: '==', found: '=' } };
  expect(translate({ cause: { ...outer, cause } }).text).toBe('第 7 个字符处有误：这里应为 ==，而不是 =。');
  expect(translate({ cause: outer }).text).toBe('第 7 个字符处有误：expected x');
});

test('other errors are described by their reason, or else by their code', () => {
  const cause = { kind: 'constructor', parameters: {} };
  expect(translate({ reason: 'FUNCTION_NOT_FOUND', cause })).toEqual({ text: '云函数不存在。', isGeneral: true });
  expect(translate({ reason: 'NEWER' }).text).toBe(texts.codes.not_found);
  expect(translate({ code: 'newer' }).text).toBe(texts.codes.unknown);
});
