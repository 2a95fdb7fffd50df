import { Script } from 'node:vm';
import { expect, test } from 'vitest';
import { canBeRegistered, domains, firstCode, migrateCommands } from './miniProgram';

test('the first code is a plain script, without import or top-level await', () => {
  const code = firstCode('shop', new URL('https://api.example.com/console/'));
  expect(() => new Script(code)).not.toThrow();
  expect(code.split('\n')[0]).toBe("require('./wx-cloud.js').install({ url: 'https://api.example.com' });");
});

test('only HTTPS addresses with a domain name can be registered', () => {
  const can = (address: string) => canBeRegistered(new URL(address));
  expect(['https://api.example.com', 'https://api.example.com:8443', 'https://127.example.com'].map(can)).not.toContain(false);
  const others = ['http://api.example.com', 'https://127.0.0.1', 'https://10.0.0.1', 'https://[::1]', 'https://app.localhost'];
  expect([...others, 'https://localhost:7600', 'https://node1'].filter(can)).toEqual([]);
});

test('all four lists of domains get an entry', () => {
  expect(domains(new URL('https://api.example.com:8443'))).toEqual([
    { kind: 'request', address: 'https://api.example.com:8443' },
    { kind: 'socket', address: 'wss://api.example.com:8443' },
    { kind: 'uploadFile', address: 'https://api.example.com:8443' },
    { kind: 'downloadFile', address: 'https://api.example.com:8443' },
  ]);
});

test('commands quote what a shell would expand', () => {
  expect(migrateCommands('shop', new URL('http://[::1]:7600'))).toBe(
    "yunbase migrate . --url 'http://[::1]:7600'\nyunbase deploy --target 'http://[::1]:7600' --env shop",
  );
});
