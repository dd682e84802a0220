/** Sends an explanatory error to an HTTP or SQL client that connected to the wrong port, and closes the connection. */
import type net from 'node:net';
import { answerToHttp, answerToSql } from '../../../wrong-port.ts';
import type { Protocol } from '../../../wrong-port.ts';

/**
 * Rejects the client in its own protocol. `first` holds the bytes already received. The socket must have no other
 * 'data' listeners.
 */
export function rejectWrongPort(
  socket: net.Socket,
  first: Buffer,
  {
    protocol,
    text,
    sqlState,
  }: { readonly protocol: Protocol; readonly text: string; readonly sqlState?: string },
): void {
  if (protocol === 'http') {
    socket.end(answerToHttp(text));
    socket.resume();
    return;
  }
  const onMessage = (message: Buffer): void => {
    if (socket.writableEnded) return;
    const { bytes, isLast } = answerToSql(message, text, sqlState);
    if (isLast) socket.end(bytes);
    else socket.write(bytes);
  };
  socket.on('data', onMessage);
  onMessage(first);
}
