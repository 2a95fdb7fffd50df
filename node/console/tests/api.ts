// The management API for tests against real nodes: to prepare what a page is to show, and to see what it has done.
import type { Methods } from '../src/api/types.ts';
import { cluster } from './environment.ts';

export interface Credentials {
  username: string;
  password: string;
}

/** An error of the cluster, with its code as the message. */
async function post<M extends keyof Methods>(
  method: M,
  request: Methods[M]['request'],
  token = '',
): Promise<Methods[M]['answer']> {
  const answer = await fetch(`${cluster?.http[0]}/yunbase.v1.${method}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...(token ? { authorization: `Bearer ${token}` } : {}) },
    body: JSON.stringify(request),
  });
  const body = (await answer.json()) as Methods[M]['answer'] & { code: string; message: string };
  if (!answer.ok) throw new Error(`${method}: ${body.code}: ${body.message}`);
  return body;
}

export type Call = <M extends keyof Methods>(method: M, request: Methods[M]['request']) => Promise<Methods[M]['answer']>;

/** Signs in, by default as the operator of `dev.json`, and answers with what calls methods as that one. */
export async function apiOf(operator: Credentials | undefined = cluster?.operator): Promise<Call> {
  if (!operator) throw new Error('YUNBASE_DEV_JSON names no cluster');
  const { accessToken } = await post('Operators/SignIn', { name: operator.username, password: operator.password });
  return (method, request) => post(method, request, accessToken);
}

/** Creates an environment with the policy that deploy/test gives to the first one. */
export async function createOpenEnvironment(call: Call, env: string): Promise<void> {
  await call('Cluster/CreateEnvironment', { name: env });
  const set = ['shared_workers', 'auto_indexes'].map((name) => ({ name, value: 'false' }));
  await call('Policies/UpdatePolicy', { env, preset: 'open', set });
}

let made = 0;

/** A name that no earlier run has used. */
export function newName(kind: string): string {
  made += 1;
  return `${kind}-${Date.now().toString(36)}-${made}`;
}

/** A new operator with this role in all environments. */
export async function addOperator(call: Call, role: string, env = ''): Promise<Credentials> {
  const operator = { username: newName(role), password: 'right-horse-battery-1' };
  await call('Operators/AddOperator', { name: operator.username, password: operator.password, roles: [{ role, env }] });
  return operator;
}
