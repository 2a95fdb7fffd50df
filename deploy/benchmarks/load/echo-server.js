// A bare HTTP server that returns the JSON value of each request. Usage: echo-server.js PORT
'use strict';

const http = require('node:http');

http.createServer((request, response) => {
  let body = '';
  request.setEncoding('utf8').on('data', (text) => (body += text));
  request.on('end', () => response.setHeader('content-type', 'application/json').end(JSON.stringify(JSON.parse(body))));
}).listen(Number(process.argv[2]), '127.0.0.1');
