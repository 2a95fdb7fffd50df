import { expect, test } from 'vitest';
import type { CreateKeyResponse } from '@/api/types';
import { keyCode, keyVariables } from './keyTexts';

const key = (sessionToken: string) => ({ secretId: 'id', secretKey: 'key', sessionToken }) as CreateKeyResponse;

test('only a permanent key is shown with the variables of the command line', () => {
  expect(keyVariables(key(''))).toBe('YUNBASE_SECRET_ID=id\nYUNBASE_SECRET_KEY=key');
  expect(keyVariables(key('token'))).toBe('SDK_SECRET_ID=id\nSDK_SECRET_KEY=key\nSDK_SESSION_TOKEN=token');
  expect(keyCode('demo', true, new URL('http://node')).match(/(?<=process\.env\.)\w+/g)).toEqual([
    'TENCENTCLOUD',
    'SDK_SECRET_ID',
    'SDK_SECRET_KEY',
    'SDK_SESSION_TOKEN',
  ]);
});
