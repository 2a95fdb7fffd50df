import { expect, test } from 'vitest';
import { placeOf } from './placeOf';

test('entries lead to what they are about, as long as it can be there', () => {
  const uid = '0199f3a2c1d05e8c01d7a94b3f260c1e';
  const places = {
    'user.disable': [uid, ['users', uid]],
    'operator.role': ['ann', ['access', 'operators', 'ann']],
    'operator.refused': ['key.change', undefined],
    'rules.set': ['a/b', ['data', 'a/b']],
    'collection.drop': ['orders', undefined],
    'collection.restore': ['orders', ['data', 'orders']],
    'collection.purge': ['orders', undefined],
    'backup.restore': ['demo', ['backups']],
    'function.deploy': ['login', ['functions', 'login']],
    'cluster.join_token': ['', undefined],
    'env.create': ['demo', undefined],
  } as const;
  for (const [action, [target, place]] of Object.entries(places))
    expect([action, placeOf({ action, target })]).toEqual([action, place]);
  expect(placeOf({ action: 'user.create', target: 'lin' })).toBeUndefined();
  expect(placeOf({ action: 'function.deploy', target: 'login,pay' })).toBeUndefined();
});
