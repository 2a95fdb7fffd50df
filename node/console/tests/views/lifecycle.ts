import { documentAnswers, HOSTILE } from '../documents.ts';
import { deleted, dropped, upgrade } from '../lifecycle.ts';
import { policy } from '../policy.ts';
import { status } from '../status.ts';
import { answers as functions } from './functions.ts';
import { makeHigh, type View } from './index.ts';

const collections = [dropped('7', 'carts'), dropped('6', 'todos'), dropped('5', HOSTILE)];
const paused = { ...functions, 'Policies/GetPolicy': () => policy('open', { triggers: 'false' }) };

export const views: View[] = [
  {
    name: 'lifecycle-dropped',
    path: '{env}/data',
    answers: { ...documentAnswers(), 'Deletions/ListDroppedCollections': () => ({ collections }) },
    prepare: makeHigh,
  },
  {
    name: 'lifecycle-deleted',
    path: '{env}/settings',
    answers: { 'Deletions/ListDeletedEnvironments': () => ({ environments: [deleted('old-shop')] }) },
    prepare: makeHigh,
  },
  {
    name: 'lifecycle-upgrade',
    path: '{env}/cluster',
    answers: { 'Cluster/Status': () => status({ down: [3] }), 'Upgrades/GetUpgradeStatus': () => upgrade(1, [2, 2, 1], 3) },
    prepare: (page) => page.getByText(/Feature level|功能级别/).evaluate((badge) => badge.scrollIntoView({ block: 'center' })),
  },
  { name: 'lifecycle-paused', path: '{env}/functions', answers: paused },
];
