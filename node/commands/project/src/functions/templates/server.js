// scf_bootstrap starts this server. Any framework that listens on port 9000 can take its place.
const http = require('node:http');

http.createServer((request, response) => {
  // The node sets this header for a WeChat user, and removes it from what callers send.
  const name = request.headers['x-wx-openid'] ?? 'world';
  if (!request.url?.startsWith('/events')) {
    response.writeHead(200, { 'content-type': 'application/json' });
    return response.end(JSON.stringify({ hello: name }));
  }
  response.writeHead(200, { 'content-type': 'text/event-stream' });
  const timer = setInterval(() => response.write(`data: ${new Date().toISOString()}\n\n`), 1000);
  response.on('close', () => clearInterval(timer));
}).listen(9000);
