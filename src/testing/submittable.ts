/**
 * Runs a cursor or a COPY stream on an in-memory connection. These objects use the internals of `pg`, so a real
 * `pg.Client` borrows the connection's byte stream until the object has finished.
 */
import { Duplex } from 'node:stream';
import type pg from 'pg';
import type { Borrower, Link } from './connection.ts';
import { requirePg } from './pg-package.ts';
import type { Submittable, TypeParsers } from './query-call.ts';

const READY_FOR_QUERY = Buffer.from('Z\0\0\0\x05I', 'latin1');

/** Resolves when the connection is free again. `submittable` reports its own results and errors. */
export async function submit(
  link: Link,
  submittable: Submittable,
  types: TypeParsers,
): Promise<void> {
  const { Client } = requirePg();
  await link.lend((send, giveBack): Borrower => {
    let hasStarted = false;
    const stream = new Duplex({
      read: () => undefined,
      write(bytes: Buffer, _encoding, done): void {
        // The session already exists, so the client's startup message is answered here.
        if (hasStarted) send(Buffer.from(bytes));
        else receive(READY_FOR_QUERY);
        hasStarted = true;
        done();
      },
    });
    // Callbacks of the application must not run inside the node's call to `write`.
    const later = (task: () => unknown): void => void Promise.resolve().then(task);
    const receive = (bytes: Buffer): void => later(() => stream.push(bytes));
    const socket = Object.assign(stream, {
      setNoDelay: () => undefined,
      connect: () => later(() => stream.emit('connect')),
    });
    const client = new Client({ stream: () => socket, ssl: false, types });
    client.on('drain', giveBack);
    // The session reports a lost connection, and the client passes the error to `submittable`.
    client.on('error', () => undefined);
    client.connect(() => undefined);
    client.query(submittable as pg.Submittable);
    return { onData: receive, onLost: (error) => later(() => stream.destroy(error)) };
  });
}
