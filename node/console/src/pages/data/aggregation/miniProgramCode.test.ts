import { expect, test } from 'vitest';
import { miniProgramCode } from './miniProgramCode';

test('each stage becomes a method of wx.cloud with the same effect', () => {
  const pipeline = [
    { $match: { age: { $gte: 18 }, $or: [{ home: { city: 'a' } }] } },
    { $set: { seen: true } },
    { $unset: ['a', 'b.c'] },
    { $replaceWith: '$home' },
    { $limit: 5 },
  ];
  expect(miniProgramCode("o'clock", pipeline)).toEqual({
    code: `wx.cloud.database().collection('o\\'clock').aggregate()
  .match({ age: { $gte: 18 }, $or: [{ home: { $eq: { city: 'a' } } }] })
  .addFields({ seen: true })
  .project({ a: 0, 'b.c': 0 })
  .replaceRoot({ newRoot: '$home' })
  .limit(5)
  .end()
  .then(({ list }) => console.log(list), console.error);`,
  });
});

test('a stage without a method is named', () => {
  expect(miniProgramCode('todos', [{ $limit: 1 }, { $unionWith: { coll: 'archive' } }])).toEqual({ unsupported: '$unionWith' });
});
