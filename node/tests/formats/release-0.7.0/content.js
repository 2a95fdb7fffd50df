'use strict';
// What the files of release 0.7.0 hold besides the contents of 0.6.0. It is in FUTURE_ENV, unless a comment names another environment.

const POLICY = { access_without_rules: 'false', timers: 'false' };

/** The functions, each with its `repeatable`. Both add the `note` of their event, or the id of its document, to the collection `notes`. */
const FUNCTIONS = { clerk: false, repeater: true };
/** The trigger of `clerk`. It does not state `retries`. */
const TRIGGER = { name: 'paid', collection: 'tickets', kinds: ['enter'], filter: '{"state":"paid"}' };
/** `paid` was paid before the trigger existed, and `skipped` becomes paid in a write that skips triggers. */
const TICKETS = [{ _id: 'paid', state: 'paid' }, { _id: 'skipped', state: 'unpaid' }, { _id: 'unpaid', state: 'unpaid' }];
const REFERENCE_FIELD = { name: 'article', label: 'Article', kind: 'reference', reference: { collection: 'articles', labelField: 'title' } };

/** The rules of the collection `parcels`. Each clause has a form that needs feature level 6. */
const RULES = {
  mode: 'CUSTOM',
  rule: {
    read: "doc.roles[auth.uid] === 'reader' || get('database.staff.' + auth.uid) != null",
    write: false,
    update: "/^new/.test(doc.state) && doc.route[0] == 'depot' && changesOnly(['state'])",
    afterUpdate: "doc.state == 'shipped'",
  },
};
const PARCEL = { _id: 'parcel', state: 'new', route: ['depot'], label: 'tea' };

/** Large enough for differences in the change log, and with an array that the history records in part. */
const ARTICLE = { _id: 'long', title: 'Tea', lines: Array.from({ length: 400 }, (_, number) => `line ${number} of the long article`) };
/** The article before and after each of its updates. The first is a base in the change log, and the others depend on it. */
const ARTICLE_VERSIONS = [
  ARTICLE,
  { ...ARTICLE, title: 'Green tea' },
  { ...ARTICLE, title: 'Green tea', lines: [...ARTICLE.lines, 'appended'] },
  { ...ARTICLE, title: 'Green tea', lines: [...ARTICLE.lines.toSpliced(7, 1), 'appended'] },
];

/** The collection `teas` in workbook.xlsx, and after a later change. */
const TEAS = { exported: { _id: 'green', state: 'listed' }, stored: { _id: 'green', state: 'sold' } };
/** Stands for the digests of a workbook, of its new rows, and of the input of an import. */
const DIGEST = '7'.repeat(64);

const IDEMPOTENCY_KEY = 'create-the-read-only-key';
const UNLINKED_OPENID = 'o-unlinked';
const BANNED_DEVICE = 'the-device-of-a-banned-user';

/** What a delayed call of ENV and COPY_ENV logs. */
const DELAYED_NOTE = 'from-delayed-call';
/** A paused trigger of DELETED_ENV, and a document whose insertion is only in its backlog. It has since moved from `listener` to `successor`. */
const BACKLOG_TRIGGER = { name: 'arrived', collection: 'inbox', kinds: ['insert'] };
const BACKLOG_ID = 'from-backlog';

module.exports = {
  ARTICLE, ARTICLE_VERSIONS, BACKLOG_ID, BACKLOG_TRIGGER, BANNED_DEVICE, DELAYED_NOTE, DIGEST, FUNCTIONS, IDEMPOTENCY_KEY, PARCEL, POLICY,
  REFERENCE_FIELD, RULES, TEAS, TICKETS, TRIGGER, UNLINKED_OPENID,
};
