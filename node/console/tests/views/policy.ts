import { policy } from '../policy.ts';
import { makeHigh, type View } from './index.ts';

const overrides = {
  sign_up: 'true',
  'user.file_bytes': '2147483648',
  'invoke.webhook': 'true',
  'callers.paid': '@wechat,payFromBalance',
};

export const views: View[] = [
  {
    name: 'policy',
    path: '{env}/policy',
    answers: { 'Policies/GetPolicy': () => policy('production', overrides) },
    prepare: makeHigh,
  },
  { name: 'policy-callers', path: '{env}/policy?callers=paid' },
  {
    name: 'policy-preset',
    path: '{env}/policy',
    prepare: (page) => page.getByRole('button', { name: /Switch to this preset|切换到此预设/ }).click(),
  },
];
