// `callHTTPFunction`, `callContainer` and `connectContainer`.

import { api, callApp, held } from './api';
import type { SessionOf } from './client';
import { requireText } from './errors';
import { headerOf } from './objects';
import { proxied, type Proxied, withToken } from './proxied';

/** The typings lack `callHTTPFunction`, whose options are these. */
interface CallOptions extends ICloud.CallContainerParam {
  name: string;
  enableChunked?: boolean;
  onHeadersReceived?: Proxied['onHeaders'];
  onChunkedReceived?: Proxied['onChunk'];
}

/** The path of `name` below `route`, followed by the app's own `path`. */
function pathOf(route: string, name: string, path = ''): string {
  return `/v1/${route}/${encodeURIComponent(name)}/${path.replace(/^\//, '').replace(/#.*/, '')}`;
}

function servicePath({ service, header, path }: Partial<ICloud.CallContainerParam>): string {
  return pathOf('cloudrun', requireText('`service` or the header X-WX-SERVICE', service ?? headerOf(header, 'x-wx-service')), path);
}

export function serverApis(sessionOf: SessionOf): Pick<WxCloud, 'callContainer' | 'connectContainer'> & { callHTTPFunction: unknown } {
  const call = (path: string, options: Partial<CallOptions>) => {
    const { method, header, dataType = 'json', responseType = 'text', timeout, enableChunked } = options;
    return proxied(sessionOf('functions', options.config), {
      path,
      method,
      header,
      data: options.data as unknown,
      dataType,
      responseType,
      timeout,
      onHeaders: (event) => callApp(options.onHeadersReceived, event),
      onChunk: enableChunked ? (event) => callApp(options.onChunkedReceived, event) : undefined,
    });
  };
  return {
    callHTTPFunction: api('cloud.callHTTPFunction', (options: Partial<CallOptions>) => {
      const path = pathOf('functions', requireText('name', options.name), options.path);
      return call(`${path}${path.includes('?') ? '&' : '?'}webfn=true`, options);
    }),
    callContainer: api('cloud.callContainer', (options: Partial<ICloud.CallContainerParam>) => call(servicePath(options), options)),
    connectContainer: api('cloud.connectContainer', (options: Partial<ICloud.ConnectContainerParam>) => {
      const { header, protocols, tcpNoDelay, perMessageDeflate, timeout } = options;
      const path = servicePath({ service: options.service, header, path: options.path }).replace(/[^!-~]+/g, encodeURIComponent);
      // The socket is opened last, so that the app gets it before its first event.
      return sessionOf('functions', options.config).run(1, (attempt) =>
        held().then(() => {
          const url = attempt.base.replace(/^http/, 'ws') + path;
          return { socketTask: wx.connectSocket({ url, header: withToken(header, attempt), protocols, tcpNoDelay, perMessageDeflate, timeout }) };
        }),
      );
    }),
  };
}
