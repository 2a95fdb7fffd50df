import type { View } from './index.ts';

const finding = { node: 0, env: '', subject: '', problem: 'the disk of the node is slow', fix: 'replace it' };
const findings = [
  { ...finding, check: 'no_master_key' },
  { ...finding, check: 'no_https', node: 1 },
  { ...finding, check: 'of_a_newer_node', node: 1 },
  { ...finding, check: 'anonymous_sign_in', env: 'demo', subject: 'sign_in.anonymous' },
  { ...finding, check: 'writable_collection', env: 'demo', subject: 'todos' },
];

export const views: View[] = [
  { name: 'doctor', path: '{env}/doctor', answers: { 'Doctor/Diagnose': () => ({ findings }) } },
  { name: 'doctor-clean', path: '{env}/doctor' },
];
