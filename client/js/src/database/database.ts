// The object that `wx.cloud.database()` returns.

import { api, callable } from '../api';
import type { SessionOf } from '../client';
import { unsupported } from '../errors';
import { isList } from '../objects';
import { createPipeline } from './aggregate';
import { Collection } from './collection';
import { aggregateOperators, commands } from './commands';
import { encodeDocument } from './encode';
import { Geo } from './geo';
import { createDocument, createQuery } from './query';
import { Pattern, ServerDate } from './values';

export interface DatabaseConfig extends ICloudConfig {
  /** With `false`, getting a missing document yields `data: null` instead of failing. */
  throwOnNotFound?: boolean;
}

const command = { ...commands, aggregate: { ...aggregateOperators, pipeline: () => createPipeline() } };

const serverOnly = (name: string) => () => Promise.reject(unsupported(`db.${name} outside a cloud function`));

export function createDatabase(sessionOf: SessionOf, config: DatabaseConfig): DB.Database {
  const database = {
    config,
    command,
    Geo,
    serverDate: callable(ServerDate),
    RegExp: callable(Pattern),
    // The session is chosen at each call, because modules create their `db` before the app calls `init`.
    collection: (name: string) =>
      createCollection(new Collection(name, (own) => sessionOf('database', own?.env ? own : config)), config.throwOnNotFound !== false),
    createCollection: serverOnly('createCollection'),
    runTransaction: serverOnly('runTransaction'),
    startTransaction: serverOnly('startTransaction'),
  };
  return database;
}

function createCollection(collection: Collection, throwOnNotFound: boolean): DB.CollectionReference {
  const members: Omit<DB.CollectionReference, keyof DB.Query> = {
    collectionName: collection.name,
    doc: (id) => createDocument(collection, id, throwOnNotFound),
    aggregate: () => createPipeline(collection),
    add: api('collection.add', (options: Partial<DB.IAddDocumentOptions>) => {
      const several = isList(options.data) ? options.data : undefined;
      const data = several ? several.map(encodeDocument) : encodeDocument(options.data);
      const added = collection.write<{ _id: DB.DocumentId; insertedIds: DB.DocumentId[] }>('addDocument', { data }, options);
      return added.then(({ _id, insertedIds }) => ({ _id, ...(several && { _ids: insertedIds }) }));
    }),
  };
  return Object.assign(createQuery(collection, {}), members);
}
