'use strict';
/*
 * Tells the node whether the sensitive members of a nested call's event come from the calling function or from its client.
 *
 * The node refuses a client's imitation of a payment notice or a pushed message (`handlers/shape.rs`), and removes the ids from its
 * `userInfo`. A function that has checked a payment or its caller may write such an event itself. It has done so if its source
 * writes those members and its own event lacks them.
 */

const { endsWith, includes } = require('../intrinsics');

const NOTICE = '(result|return)_?code|trade_?state|refund_?status';
const MESSAGE = '\\b(MsgType|Event|FromUserName|OutTradeNo|GoodsInfo|WeChatPayInfo)\\b';

/** For each kind of member, how it appears in an event and in source that writes it. */
const USER_INFO = { inEvent: /userInfo/, inSource: /\buserInfo['"]?\s*[:=]\s*\{[^}]*\bopenId\b|\buserInfo\.openId\s*=[^=]/ };
const OF_WECHAT = [
  { inEvent: new RegExp(NOTICE, 'i'), inSource: new RegExp(`(${NOTICE})['"]?\\s*:|\\.query(Order|Refund)\\(`, 'i') },
  { inEvent: new RegExp(MESSAGE), inSource: new RegExp(`${MESSAGE}['"]?\\s*:`) },
];
/** An escaped letter or an encoded body could hide any member. */
const ENCODED = /(\\u00|%)([46][1-9a-f]|[57][0-9a]|5f)|isBase64Encoded(?!":false)/i;
const ORDER_NUMBER = /out_?(trade|refund)_?no|transaction_?id|attach/i;
/** A call whose function is not named by a literal. */
const COMPUTED_CALL = /callFunction\(\s*(\w|\{\s*\.\.\.|\{[^{}]*\bname\s*(:\s*[^'"\s]|[,}]))/;
const ASKS_WECHAT = /\.query(Order|Refund)\(/;
/** The node's `Origin`. */
const [AUTHORED, RELAYED, ROUTED] = ['\r', '\n', '\t\n'];

/**
 * @param {string} sent The JSON of the event.
 * @param {string} name Of the called function.
 * @param {{openid?: string, isPrivileged?: boolean}} caller
 * @param {{text: string, mentions(pattern: RegExp): boolean}} origin The event and the source of the calling function.
 * @returns {string} `sent`, if need be with white space that `JSON.stringify` never writes.
 */
function markAuthored(sent, name, caller, { text, mentions }) {
  if (!endsWith(sent, '}')) return sent;
  // The node writes the ids of a WeChat user in any case.
  const kinds = (caller.openid ? OF_WECHAT : [...OF_WECHAT, USER_INFO]).filter(({ inEvent }) => inEvent.test(sent));
  // A result of `queryOrder` has a new nonce, so it is recognized even if the page has sent an earlier result.
  const nonce = /"nonceStr":"(\w{32})"/.exec(sent)?.[1];
  const isResult = nonce !== undefined && !includes(text, nonce) && !/[\\%]/.test(text);
  const isPassedOn = (/** @type {RegExp} */ members) => sent.match(new RegExp(members, `${members.flags}g`))?.some((member) => includes(text, member));
  const isOwn = () => !ENCODED.test(text) && kinds.every(({ inEvent, inSource }) => (!isPassedOn(inEvent) || (isResult && inEvent === OF_WECHAT[0].inEvent)) && mentions(inSource));
  const marked = (/** @type {string} */ mark) => `${sent.slice(0, -1)}${mark}}`;
  if (kinds.length > 0 && (caller.isPrivileged || isOwn())) return marked(AUTHORED);
  if (caller.isPrivileged) return sent;
  if ((ORDER_NUMBER.test(sent) || OF_WECHAT.some(({ inEvent }) => inEvent.test(sent))) && (includes(text, name) || ENCODED.test(text)) && mentions(COMPUTED_CALL) && !mentions(ASKS_WECHAT)) return marked(ROUTED);
  return kinds.length > 0 || ENCODED.test(sent) ? marked(RELAYED) : sent;
}

module.exports = { markAuthored };
