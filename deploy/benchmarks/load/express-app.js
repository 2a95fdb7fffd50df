// The app of the suite `web`.
'use strict';

/** @type {(name: string) => any} The suite installs Express beside this file. */
const load = require;
const express = load('express');

/** @typedef {import('node:http').ServerResponse & {json(value: unknown): void}} Response */

express()
  .post('/echo', express.json(), (/** @type {{body: unknown}} */ request, /** @type {Response} */ response) => response.json(request.body))
  .get('/events', (/** @type {unknown} */ _, /** @type {Response} */ response) => {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: first\n\n');
  })
  .listen(process.env.PORT);
