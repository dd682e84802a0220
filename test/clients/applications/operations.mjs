/** Serves the operations of an application that is a library. `POST /NAME` calls an operation with the JSON body. */
import http from 'node:http';
import { json } from 'node:stream/consumers';

export function serveOperations(port, operations) {
  const answer = async (request, response) => {
    if (request.method !== 'POST') return response.end();
    try {
      const result = await operations[request.url.slice(1)](await json(request));
      return response.end(JSON.stringify(result ?? null));
    } catch (error) {
      console.error(error);
      return response.writeHead(500).end(String(error.cause ?? error));
    }
  };
  const server = http.createServer((request, response) => void answer(request, response));
  server.listen(Number(port), '127.0.0.1');
}
