/**
 * Ports for the servers of tests. They lie below those that systems give to outgoing connections: else a connection attempt
 * to a node that is down could take its port. Each worker has a block of its own and goes round it, so it does not give the
 * port of a node that is down, or not yet up, to another.
 */
import net from 'node:net';
import process from 'node:process';

const HOST = '127.0.0.1';
const PORT_MIN = 12_000;
const WORKERS = 16;
const PORTS_PER_WORKER = 1000;

const block = PORT_MIN + (Number(process.env.VITEST_POOL_ID ?? 0) % WORKERS) * PORTS_PER_WORKER;
/** Begins anywhere, so that two runs on one machine seldom meet. */
let next = Math.floor(Math.random() * PORTS_PER_WORKER);

/** Ports in a row that nobody listens on now. */
export async function freePorts(count: number): Promise<number[]> {
  for (let tried = 0; tried < PORTS_PER_WORKER; tried += count) {
    if (next + count > PORTS_PER_WORKER) next = 0;
    const ports = Array.from({ length: count }, () => block + next++);
    const areFree = await Promise.all(ports.map(isFree));
    if (!areFree.includes(false)) return ports;
  }
  throw new Error('there are no free ports');
}

export async function freePort(): Promise<number> {
  const [port = 0] = await freePorts(1);
  return port;
}

function isFree(port: number): Promise<boolean> {
  const server = net.createServer();
  return new Promise((resolve) => {
    server.once('error', () => resolve(false));
    server.listen({ port, host: HOST, exclusive: true }, () => server.close(() => resolve(true)));
  });
}
