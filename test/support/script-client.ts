/** A session of a golden SQL script, and its implementation for a Quorate session in this process. */
import { SqlError } from '../../sql/errors/sql-error.ts';
import type { Session } from '../../sql/session/session-api.ts';
import type { ResultColumn } from '../../sql/types/result-column.ts';
import { decodeText } from '../../sql/types/text-format.ts';
import { formatType } from '../../sql/types/type-registry.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import type { Command, Reply } from './script-replies.ts';

export interface ScriptClient {
  /** An SQL error is part of the reply. Any other failure rejects. */
  send(command: Command): Promise<Reply>;
  /** Returns the notifications that have arrived since the last call. */
  notifications(): readonly { readonly channel: string; readonly payload: string }[];
  close(): void;
}

/** Parses the words of `prepare`, `execute` or `more`. A `max` of undefined means all rows, and then Sync. */
export function extendedCommand(command: Command): {
  verb: string;
  name: string;
  max: number | undefined;
  values: (string | null)[];
} {
  const [verb = '', name = '', ...words] = command.verb.split(/\s+/);
  const max = /max=(\d+)/.exec(command.verb)?.[1];
  const values = words
    .filter((word) => !word.startsWith('max='))
    .map((word) => (word === 'null' ? null : word.replaceAll('_', ' ')));
  return { verb, name, max: max === undefined ? undefined : Number(max), values };
}

export function clientOf(session: Session): ScriptClient {
  return {
    send: (command) => send(session, command),
    notifications: () => session.notifications(),
    close: () => session.close(),
  };
}

async function send(session: Session, command: Command): Promise<Reply> {
  const sink = new CollectingSink(() => session.format());
  sink.copyInput = command.data.map((line) => Buffer.from(line + '\n'));
  const reply: Reply = { command, notices: sink.notices, results: [], parameters: sink.parameters };
  try {
    if (command.verb === '') await session.simpleQuery(command.text, sink);
    else await sendExtended(session, sink, reply);
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const { sqlState, message, position, detail, context, hint } = error;
    reply.error = { severity: 'ERROR', sqlState, message, position, detail, context, hint };
  }
  reply.results = sink.results.map(({ columns, rows, tag }) => ({
    columns: command.showTypes ? columns?.map(formatColumn) : undefined,
    rows,
    tag,
  }));
  return reply;
}

async function sendExtended(session: Session, sink: CollectingSink, reply: Reply): Promise<void> {
  const { verb, name, max, values } = extendedCommand(reply.command);
  try {
    if (verb === 'prepare') {
      await session.parse(name, reply.command.text, []);
      const { parameterTypes, columns } = await session.describeStatement(name);
      reply.description = {
        parameters: parameterTypes.map(formatType),
        columns: columns?.map(formatColumn),
      };
    } else {
      if (verb === 'execute') {
        const { parameterTypes } = await session.describeStatement(name);
        const decoded = values.map((value, i) => {
          const type = parameterTypes[i];
          if (value === null || type === undefined) return null;
          return decodeText(type, value, session.reading());
        });
        session.bind('', name, decoded);
      }
      await session.describePortal('');
      await session.execute('', max ?? 0, max === undefined, sink);
    }
    if (max === undefined) await session.sync();
  } catch (error) {
    session.fail();
    await session.sync();
    throw error;
  }
}

function formatColumn({ name, type }: ResultColumn): string {
  return `${name}:${formatType(type)}`;
}
