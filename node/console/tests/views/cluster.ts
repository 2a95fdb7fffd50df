import { history, status } from '../status.ts';
import { makeHigh, type View } from './index.ts';

const answers = {
  'Cluster/Status': () => status(),
  'Insight/Events': () => ({ events: history() }),
  'JoinTokens/CreateJoinToken': () => ({
    token: `yb1.c0ffee5f.${'5ec2e7'.repeat(5)}.${'2d2d2d'.repeat(40)}`,
    info: { id: '5ec2e7c0ffee', createdAtMs: Date.now(), expiresAtMs: Date.now() + 3_600_000 },
  }),
};

export const views: View[] = [
  { name: 'cluster', path: '{env}/cluster', answers },
  { name: 'cluster-node', path: '{env}/cluster/2', answers, prepare: makeHigh },
  {
    name: 'cluster-down',
    path: '{env}/cluster',
    answers: { ...answers, 'Cluster/Status': () => status({ down: [3] }) },
    prepare: makeHigh,
  },
  {
    name: 'cluster-transfer',
    path: '{env}/cluster',
    answers,
    prepare: (page) => page.getByRole('button', { name: /group 4|分组 4/ }).click(),
  },
  {
    name: 'cluster-add',
    path: '{env}/cluster',
    answers,
    prepare: async (page) => {
      await page.getByRole('button', { name: /Add node|添加节点/ }).click();
      await page.getByRole('dialog').getByRole('textbox').first().fill('10.0.0.4');
      await page.getByRole('button', { name: /Generate command|生成命令/ }).click();
      await page.getByText('YUNBASE_JOIN_TOKEN').waitFor();
    },
  },
];
