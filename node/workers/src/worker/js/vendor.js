'use strict';
// Keeps the credentials that the node gives a function away from the vendor's hosts.

const http = require('node:http');

/** `wx-server-sdk` before 2.3 has these built in. */
const ORIGINS = ['admin', 'open'].flatMap((service) =>
  ['tencentyun', 'tencentcloudapi'].flatMap((domain) => ['http', 'https'].map((scheme) => `${scheme}://tcb-${service}.${domain}.com`)));
/** Newer releases call models and services at `ENV.api.tcloudbasegateway.com`, whatever they are configured with. */
const GATEWAY = /\.api(\.intl|-vpc)?\.tcloudbasegateway\.com$/i;
const HOSTS = /\.(tencentcloudapi|tencentyun|myqcloud|tcloudbase(app|gateway)?)\.com\.?$/i;
/** The id of a function's key, as it stands in an `Authorization` header. */
const OWN_KEY = /\bfn-[\w-]{40}/;

/**
 * Whether the node answers in place of `host`. A function reaches the vendor's own gateway by listing it in `allowedHosts`.
 * @param {string} host
 * @param {string[]} allowedHosts
 */
const isGateway = (host, allowedHosts = []) =>
  GATEWAY.test(host) && !allowedHosts.some((allowed) => allowed.replace(/:443$/, '').toLowerCase() === host.toLowerCase());

/**
 * Makes a request fail if it would carry the function's key to the vendor, as the vendor's management SDKs do by default.
 * @param {(host: string) => boolean} isRerouted
 */
function guard(isRerouted) {
  const { setHeader } = http.OutgoingMessage.prototype;
  /** @this {http.ClientRequest} */
  http.ClientRequest.prototype.setHeader = function setGuardedHeader(name, value) {
    if (String(name).toLowerCase() === 'authorization' && HOSTS.test(this.host) && OWN_KEY.test(String(value)) && !isRerouted(this.host)) {
      const message = `the request to ${this.host} was not sent, because it is signed with the function's yunbase key; @cloudbase/manager-node is not supported, and for Tencent Cloud's other services the SDK needs a key of the vendor`;
      throw Object.assign(new Error(message), { code: 'EACCES' });
    }
    Reflect.apply(setHeader, this, [name, value]);
    return this;
  };
}

module.exports = { ORIGINS, guard, isGateway };
