// The object that replaces `wx.cloud`.

import { createModel } from './ai/model';
import { callable } from './api';
import type { Client, SessionOf } from './client';
import { createDatabase, type DatabaseConfig } from './database/database';
import { unsupported } from './errors';
import { fileApis } from './files';
import { Cdn, CloudId, functionApis } from './functions';
import { serverApis } from './servers';
import type { Views } from './views/state';

/** `wx.cloud.yunbase`, for the phone check and other copies of the client. It is not part of the API. */
export interface Diagnostics {
  /** The exports of the copy that installed this client. */
  library: object;
  urls: string[];
  /** Resolves to the environment's name. */
  signIn(): Promise<string>;
}

const refused = (name: string) => (): never => {
  throw unsupported(`wx.cloud.${name}`);
};

/** The calls that `wx.cloud` and instances of `wx.cloud.Cloud` have in common. */
function services(sessionOf: SessionOf, views: Views): Omit<WxCloud, 'init'> & { config: { env?: string } } {
  const bot = refused('extend.AI.bot');
  return {
    ...functionApis(sessionOf),
    ...fileApis(sessionOf, (id) => views.uploaded(id)),
    ...serverApis(sessionOf),
    database: (config?: DatabaseConfig) => createDatabase(sessionOf, config ?? {}),
    // `@cloudbase/wx-cloud-client-sdk` does not start without it.
    config: {
      get env() {
        return sessionOf('functions').env;
      },
    },
    CloudID: callable(CloudId),
    CDN: callable(Cdn),
    services: { Gateway: refused('services.Gateway') },
    extend: {
      AI: {
        // The typings say that `generateText` gives a string; the native API gives the provider's response.
        createModel: (definition) => createModel(sessionOf, definition) as unknown as ICloud.ICloudAIModel,
        bot: {
          get: bot,
          list: bot,
          create: bot,
          update: bot,
          delete: bot,
          getChatRecords: bot,
          sendFeedback: bot,
          getFeedBack: bot,
          getRecommendQuestions: bot,
          sendMessage: bot,
        },
      },
    },
  };
}

export function createCloud(client: Client, views: Views, library: object): WxCloud {
  let initialized = false;

  // Also callable with `new`. The environment belongs to the same cluster, whatever `resourceAppid` says.
  function Cloud(options?: { resourceEnv?: string }) {
    const init = () => Promise.resolve();
    return { init, ...services((service, config) => client.session(service, config?.env ?? options?.resourceEnv), views) };
  }

  const yunbase: Diagnostics = {
    library,
    urls: client.transport.urls,
    signIn: () =>
      client.session('database').signInAgain().then((env) => {
        views.start();
        return env;
      }),
  };

  const cloud = {
    ...services((service, config) => client.session(service, config?.env), views),
    Cloud,
    yunbase,
    // As in the native API, only the first call has an effect.
    init(config?: IInitCloudConfig): unknown {
      if (!initialized) {
        initialized = true;
        client.defaultEnv = config?.env;
        views.start();
      }
      return Promise.resolve();
    },
  };
  return cloud;
}
