// The stand-in for WeChat's server APIs and WeChat Pay in `node/tests/wechat`.
import { createRequire } from 'node:module';
import type { SetPayMerchantRequest } from '../src/api/types.ts';

type Credential = Exclude<keyof SetPayMerchantRequest, 'env' | 'baseUrl'>;

export interface StandIn {
  url: string;
  /** `failures` are error codes that replace the next responses of a path. */
  api: { failures: Record<string, number[]> };
  requests: { path: string; body: Buffer }[];
  pay: {
    credentials: Record<Credential, string>;
    requestPayment: (payment: unknown) => object;
    send: (notice: object) => Promise<number>;
  };
  close: () => void;
}

/** `apps` maps AppIDs to their secrets. */
export const { startStandIn } = createRequire(import.meta.url)('../../tests/wechat/stand-in.js') as {
  startStandIn: (options: { apps: Record<string, string> }) => Promise<StandIn>;
};
