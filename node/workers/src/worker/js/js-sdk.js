'use strict';
/*
 * Makes `@cloudbase/js-sdk` 3 work in a function as `@cloudbase/node-sdk` 3 does. `@cloudbase/node-sdk` 4 is that package under another name.
 *
 * The SDK reads the key of the current call for each request, and sends it over HTTP. But it ignores the node's address in
 * `TCB_CONTEXT_CNFG`, without a key in `init` it refuses to send the requests that do not use REST, and it expects the short life of a page.
 */
const { onFirstObject, wrapMethods } = require('./sdk-classes');

/** @type {WeakSet<object>} */
const adapted = new WeakSet();

/** Adapts the class of an object once. @param {object | undefined} object @param {(prototype: object) => void} adapt */
function adaptClassOf(object, adapt) {
  const prototype = object && Object.getPrototypeOf(object);
  if (!prototype || adapted.has(prototype)) return;
  adapted.add(prototype);
  adapt(prototype);
}

/**
 * The server of all requests of an app. With a key of its own, an app keeps the vendor's gateway, for which the node answers unless
 * the function lists it in `allowedHosts`.
 * @param {any} app
 * @returns {string | undefined}
 */
function serverOf(app) {
  const { serviceUrl, accessKey, auth } = app.config;
  if (serviceUrl) return serviceUrl;
  if (!accessKey && !auth?.secretId && !process.env.CLOUDBASE_APIKEY) return JSON.parse(process.env.TCB_CONTEXT_CNFG ?? '{}').URL;
  return app.request.getBaseEndPoint('GATEWAY');
}

/** @param {any} app */
function setEndpoints(app) {
  const url = serverOf(app) ?? '';
  if (!URL.canParse(url)) return;
  const server = new URL(url);
  for (const [key, path] of [['GATEWAY', '/v1'], ['CLOUD_API', '/web']]) {
    app.registerEndPointWithKey({ key, url: `//${server.host}${path}`, protocol: server.protocol.slice(0, -1) });
  }
}

/** With an empty token, the SDK signs the request with the function's key, as it does for REST. @param {object} prototype */
function signWithoutSession(prototype) {
  wrapMethods(prototype, ['getOauthAccessTokenV2'], async (_, proceed, [client]) => {
    const hasSession = Boolean(await client.localCredentials.getCredentials());
    return hasSession ? proceed(client) : { accessToken: '' };
  });
}

/** Every query listens for a change of language, and would never be collected. @param {object} prototype Of the SDK's event emitters. */
function dropLanguageListeners(prototype) {
  wrapMethods(prototype, ['on'], (emitter, proceed, values) => (values[0] === 'lang_change' ? emitter : proceed(...values)));
}

/** `createTicket` does not know aliases; see `tickets.js`. @param {any} config */
function reconcileNames(config) {
  const credentials = config.auth?.credentials;
  if (credentials?.env_id) config.auth = { ...config.auth, credentials: { ...credentials, env_id: config.env } };
}

/** @param {object} prototype */
function adaptApps(prototype) {
  wrapMethods(prototype, ['init'], (_, proceed, values) => {
    const app = proceed(...values);
    // The builds for browsers know neither a function's key nor its variables.
    if (app?.platform?.adapter?.getSecretInfo === undefined) return app;
    setEndpoints(app);
    reconcileNames(app.config);
    adaptClassOf(app.request, signWithoutSession);
    adaptClassOf(app.events?.models?.bus, dropLanguageListeners);
    // This closes the channel on which tabs share a session. Here it would reach the other functions of a shared worker.
    app.oauthInstance?.oauth2client?.destroy?.();
    return app;
  });
}

/** Watches the copies of the SDK that are loaded from now on. */
const start = () => onFirstObject('cloudbaseConfig', [{ methods: ['init', 'registerEndPointWithKey'], adapt: adaptApps }]);

module.exports = { start };
