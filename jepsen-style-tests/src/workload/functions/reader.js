// Returns the value of a register, or null.
'use strict';

/** @type {(name: string) => any} The node provides the package. */
const load = require;
const cloud = load('wx-server-sdk');

cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
const db = cloud.database({ throwOnNotFound: false });

/** @param {{collection: string, id: string}} event */
exports.main = async ({ collection, id }) => (await db.collection(collection).doc(id).get()).data?.v ?? null;
