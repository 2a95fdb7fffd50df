// Checks every address without the client, whose failover would hide a bad one. No request here stores anything.

import { describe, diagnose, failed, LOOPBACK, NOT_LISTED, passed, type Result, warning } from './results';

const TIMEOUT_MS = 8000;
/** WeChat refuses an unlisted domain before it connects. */
const REFUSAL_MS = 2000;
/** A host name, not an IP address, and without `:443`, which WeChat treats as another address. */
const REGISTRABLE = /^https:\/\/([\w-]+\.)+[a-z][\w-]*(:(?!443\b)\d+)?(\/|$)/i;

export function checkAddresses(urls: string[]): Result {
  const unfit = urls.filter((url) => !REGISTRABLE.test(url));
  if (unfit.length === 0) return passed(urls.join('\n'));
  return warning(unfit.some((url) => LOOPBACK.test(url)) ? 'loopback' : 'address', unfit.join('\n'));
}

function unexpected(url: string, status: number): Result {
  return failed([502, 503, 504].includes(status) ? 'notReady' : 'otherSite', `${url} unexpected response with HTTP status ${status}`);
}

export function checkServer(url: string): Promise<Result> {
  return new Promise((resolve) => {
    const fail = (error: unknown) => {
      const result = diagnose('server', `${url} ${describe(error)}`);
      resolve(LOOPBACK.test(url) && result.remedy === 'unreachable' ? failed('loopback', result.detail) : result);
    };
    wx.request({
      url: `${url}/healthz`,
      timeout: TIMEOUT_MS,
      success: ({ statusCode, data }) =>
        resolve(typeof data === 'string' && data.trim() === 'ok' ? passed() : unexpected(url, statusCode)),
      fail,
    });
  });
}

/** Names all missing entries at once, because WeChat limits how often the lists may change. */
export async function checkDomains(urls: string[], filePath: string): Promise<Result> {
  const missing: string[] = [];
  for (const base of urls) {
    const probe = (entry: string, start: (options: { url: string; timeout: number; complete: (outcome: unknown) => void }) => unknown) =>
      new Promise((complete) => {
        setTimeout(complete, REFUSAL_MS);
        start({ url: `${base}/healthz`, timeout: REFUSAL_MS, complete });
      }).then((outcome) => (NOT_LISTED.test(describe(outcome)) ? entry : ''));
    const socketBase = base.replace(/^http/, 'ws');
    const entries = await Promise.all([
      probe(`request: ${base}`, (options) => wx.request(options)),
      probe(`uploadFile: ${base}`, (options) => wx.uploadFile({ ...options, filePath, name: 'file' })),
      probe(`downloadFile: ${base}`, (options) => wx.downloadFile(options)),
      probe(`socket: ${socketBase}`, ({ timeout, complete }) => {
        // A refused call may return no task.
        const task = wx.connectSocket({ url: `${socketBase}/realtime`, timeout, fail: complete }) as WechatMiniprogram.SocketTask | undefined;
        task?.onError(complete);
        task?.onOpen(() => task.close({ code: 1000, complete }));
      }),
    ]);
    missing.push(...entries.filter(Boolean));
  }
  return missing.length > 0 ? failed('domains', missing.join('\n')) : passed();
}
