'use strict';
/*
 * `createTicket` of `@cloudbase/node-sdk` throws unless `init` and the key file give the same name, and it does not know aliases. Where they
 * differ, the ticket is signed for the function's own environment. At sign-in, the node checks that the key belongs to it.
 */
const Module = require('node:module');

const AUTH_MODULE = /[\\/]node-sdk[^\\/]*[\\/](lib|dist)[\\/]auth[\\/]index\.js$/;

/** @param {{auth?: (app: any, ...rest: unknown[]) => unknown}} members Of a module that `AUTH_MODULE` matches. */
function reconcileNames(members) {
  const original = members.auth;
  if (typeof original !== 'function') return;
  // Some releases dispatch by the name of this function.
  members.auth = function auth(app, ...rest) {
    const { credentials, envName } = app?.config ?? {};
    if (!envName || !credentials?.env_id || credentials.env_id === envName) return original.call(this, app, ...rest);
    const own = process.env.TCB_ENV;
    const config = { ...app.config, envName: own, credentials: { ...credentials, env_id: own } };
    return original.call(this, Object.create(app, { config: { value: config } }), ...rest);
  };
}

/** Watches the modules that are loaded from now on. */
function start() {
  const prototype = /** @type {{load(this: NodeJS.Module, file: string): void}} */ (/** @type {unknown} */ (Module.prototype));
  const original = prototype.load;
  prototype.load = function loadWithTickets(file) {
    original.call(this, file);
    if (AUTH_MODULE.test(file)) reconcileNames(this.exports);
  };
}

module.exports = { start };
