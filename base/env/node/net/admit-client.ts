/** Counts client sockets against the process's file descriptors, and refuses the others in their own protocol. */
import type net from 'node:net';
import { answerToHttp, protocolOf } from '../../../wrong-port.ts';
import { descriptors } from '../descriptors.ts';
import { rejectWrongPort } from './wrong-port.ts';

const REFUSAL_MAX_MS = 5000;
const HTTP2 = { settings: 4, goAway: 7, enhanceYourCalm: 11 } as const;

/** The sockets that are being refused, oldest first. */
const refused = new Set<net.Socket>();

/** Calls `serve`, unless the client is refused. `serve` returns the socket, or the one that has replaced it. */
export function admitClient(socket: net.Socket, serve: () => net.Socket): boolean {
  const budget = descriptors();
  const isAdmitted = budget.take('client');
  if (isAdmitted) serve().once('close', () => budget.giveBack('client'));
  else refuse(socket);
  return isAdmitted;
}

function refuse(socket: net.Socket): void {
  const { limit, briefMax } = descriptors();
  const [oldest] = refused;
  if (oldest !== undefined && refused.size >= briefMax) refused.delete(oldest.destroy());
  refused.add(socket);
  const timer = setTimeout(() => socket.destroy(), REFUSAL_MAX_MS).unref();
  socket.once('close', () => {
    clearTimeout(timer);
    refused.delete(socket);
  });
  socket.on('error', () => undefined);
  socket.once('end', () => socket.end());
  socket.once('data', (first: Buffer) => {
    const text = `too many clients for the limit of ${limit} open files: try again later, or raise the limit of the server (ulimit -n)`;
    const protocol = protocolOf(first);
    if (protocol === 'sql') rejectWrongPort(socket, first, { protocol, text, sqlState: '53300' });
    else if (protocol === undefined) socket.destroy();
    else if (first.toString('latin1', 0, 4) === 'PRI ') socket.end(goAway(text));
    else socket.end(answerToHttp(text, '503 Service Unavailable'));
  });
  socket.resume();
}

/** Returns an HTTP/2 server preface, and a GOAWAY frame which says that no stream was processed. */
function goAway(text: string): Buffer {
  const payload = Buffer.concat([Buffer.alloc(8), Buffer.from(text)]);
  payload.writeUInt32BE(HTTP2.enhanceYourCalm, 4);
  return Buffer.concat([
    frameHeader(HTTP2.settings, 0),
    frameHeader(HTTP2.goAway, payload.length),
    payload,
  ]);
}

function frameHeader(type: number, length: number): Buffer {
  const header = Buffer.alloc(9);
  header.writeUIntBE(length, 0, 3);
  header.writeUInt8(type, 3);
  return header;
}
