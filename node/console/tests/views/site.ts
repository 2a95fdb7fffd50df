import type { Answers } from '../fake.ts';
import type { View } from './index.ts';

const HOUR = 3_600_000;

const versions = [3, 2, 1].map((number) => ({
  number,
  digest: `d${number}`,
  files: 40 + number,
  bytes: 1_200_000 + number * 31_000,
  fallback: 'index.html',
  notFound: '',
  createdAtMs: Date.now() - (4 - number) * 7 * HOUR,
  createdBy: 'operator:ann',
}));

const answers: Answers = { 'Sites/Describe': () => ({ site: { url: 'https://demo.example.com/', live: 2, versions } }) };

export const views: View[] = [{ name: 'site', path: '{env}/site', answers }];
