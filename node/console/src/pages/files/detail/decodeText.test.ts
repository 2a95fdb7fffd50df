import { expect, test } from 'vitest';
import { decodeText } from './decodeText';

test('only UTF-8 is shown as text', () => {
  const utf8 = new TextEncoder().encode('你好');
  expect(decodeText(utf8)).toBe('你好');
  expect(decodeText(utf8.subarray(0, 4))).toBe('你');
  expect(decodeText(new Uint8Array([0xc4, 0xe3, 0xba, 0xc3]))).toBeNull();
  expect(decodeText(new Uint8Array([0x89, 0x50, 0x4e, 0x47, 0]))).toBeNull();
});
