/** A session of a golden SQL script on PostgreSQL, over the wire protocol. */
import type { DatabaseError } from 'pg-protocol';
import { serialize } from 'pg-protocol';
import type { Field } from 'pg-protocol/dist/messages.js';
import { must } from '../../base/assert.ts';
import type { ConnectOptions, TcpConnection } from '../../src/app/client/login.ts';
import { logIn } from '../../src/app/client/login.ts';
import type { ServerMessage } from '../../src/app/client/server-messages.ts';
import type { ScriptClient } from './script-client.ts';
import { extendedCommand } from './script-client.ts';
import { marksOf } from './script-marks.ts';
import type { Command, Reply, Report, ScriptResult } from './script-replies.ts';

/** The tags that scripts print for the messages that end a result without a tag. */
const TAGS = { portalSuspended: '(suspended)', emptyQuery: '(empty)' };
/** A statement that exceeds a limit of Quorate may never end in PostgreSQL. */
const ROLLED_BACK_MAX_MS = 300;

export class PostgresScriptClient implements ScriptClient {
  #connection!: TcpConnection;
  #messages: ServerMessage[] = [];
  readonly #notifications: { channel: string; payload: string }[] = [];
  #onResultEnd: (() => void) | undefined;
  #hasOpenPortal = false;
  #copyInput: readonly string[] = [];
  /** The reply that has not arrived yet. */
  running: Promise<Reply> | undefined;
  /** Set by `close`. Resolves when the backend has exited, and so has released its locks. */
  closing: Promise<unknown> | undefined;

  static async connect(options: ConnectOptions): Promise<PostgresScriptClient> {
    const client = new PostgresScriptClient();
    client.#connection = await logIn(options, { onMessage: (each) => client.#onMessage(each) });
    return client;
  }

  get processId(): number {
    return this.#connection.processId;
  }

  send(command: Command): Promise<Reply> {
    this.running = this.#send(command).finally(() => (this.running = undefined));
    return this.running;
  }

  async #send(command: Command): Promise<Reply> {
    this.#messages = [];
    this.#copyInput = command.data;
    this.#hasOpenPortal = false;
    if (marksOf(command).some((mark) => mark.isRolledBack)) await this.#sendAndRollBack(command);
    else if (command.verb === '') await this.#connection.query(command.text, () => undefined);
    else await this.#sendExtended(command);
    const { failure } = this.#connection;
    const isExplained =
      this.closing !== undefined || this.#messages.some(({ name }) => name === 'error');
    if (failure !== undefined && !isExplained) throw failure;
    return this.#replyOf(command, this.#messages.splice(0));
  }

  /** Fetches the notifications of all commits so far. A backend sends them before it answers Sync. */
  async fetchNotifications(): Promise<void> {
    if (this.running !== undefined || this.#hasOpenPortal) return;
    await this.#connection.request(serialize.sync());
  }

  notifications(): { channel: string; payload: string }[] {
    return this.#notifications.splice(0);
  }

  close(): void {
    // A blocked backend does not read Terminate.
    if (this.running !== undefined) this.#connection.close(new Error('the script has ended'));
    this.closing = this.#connection.request(serialize.end());
  }

  #onMessage(message: ServerMessage): void {
    this.#messages.push(message);
    if (message.name === 'notification') this.#notifications.push(message);
    else if (message.name === 'copyInResponse') {
      const lines = this.#copyInput.map((line) => serialize.copyData(Buffer.from(line + '\n')));
      this.#copyInput = [];
      this.#connection.write(Buffer.concat([...lines, serialize.copyDone()]));
    } else if (['commandComplete', 'error', ...Object.keys(TAGS)].includes(message.name))
      this.#onResultEnd?.();
  }

  async #sendAndRollBack(command: Command): Promise<void> {
    if (this.#connection.status !== 'I' || command.verb !== '' || !command.mustFail)
      throw new Error('only a failing query outside a transaction block can be rolled back');
    await this.#connection.query(`BEGIN; SET LOCAL statement_timeout = ${ROLLED_BACK_MAX_MS}`);
    this.#messages = [];
    await this.#connection.query(command.text, () => undefined);
    const messages = this.#messages.splice(0);
    await this.#connection.query('ROLLBACK');
    this.#messages = messages;
  }

  async #sendExtended(command: Command): Promise<void> {
    const { verb, name, max, values } = extendedCommand(command);
    const parts =
      verb === 'prepare'
        ? [serialize.parse({ name, text: command.text }), serialize.describe({ type: 'S', name })]
        : [
            ...(verb === 'execute' ? [serialize.bind({ statement: name, values })] : []),
            serialize.describe({ type: 'P' }),
            serialize.execute({ rows: max ?? 0 }),
          ];
    this.#connection.write(Buffer.concat(parts));
    if (max !== undefined) {
      this.#connection.write(serialize.flush());
      await new Promise<void>((resolve) => (this.#onResultEnd = resolve));
      this.#hasOpenPortal = !this.#messages.some((message) => message.name === 'error');
    }
    if (!this.#hasOpenPortal) await this.#connection.request(serialize.sync(), () => undefined);
  }

  async #replyOf(command: Command, messages: readonly ServerMessage[]): Promise<Reply> {
    const notices: Report[] = [];
    const results: ScriptResult[] = [];
    const parameters: [string, string][] = [];
    const reply: Reply = { command, notices, results, parameters };
    let columns: string[] | undefined;
    let rows: (readonly (string | null)[])[] = [];
    let parameterTypes: string[] | undefined;
    for (const message of messages) {
      switch (message.name) {
        case 'parameterDescription':
          parameterTypes = [];
          for (const oid of message.dataTypeIDs) parameterTypes.push(await this.#typeName(oid, -1));
          break;
        case 'rowDescription':
          if (command.showTypes || parameterTypes !== undefined)
            columns = await this.#formatColumns(message.fields);
          break;
        case 'dataRow':
          rows.push(message.fields);
          break;
        case 'copyData':
          for (const line of message.chunk.toString().replace(/\n$/, '').split('\n'))
            rows.push([line]);
          break;
        case 'commandComplete':
        case 'portalSuspended':
        case 'emptyQuery':
          results.push({
            columns,
            rows,
            tag: message.name === 'commandComplete' ? message.text : TAGS[message.name],
          });
          [columns, rows] = [undefined, []];
          break;
        case 'notice':
          notices.push(reportOf(message));
          break;
        case 'error':
          reply.error ??= reportOf(message);
          break;
        case 'parameterStatus':
          parameters.push([message.parameterName, message.parameterValue]);
          break;
        default:
          break;
      }
    }
    if (parameterTypes !== undefined && reply.error === undefined)
      reply.description = { parameters: parameterTypes, columns };
    return reply;
  }

  async #formatColumns(fields: readonly Field[]): Promise<string[]> {
    const columns: string[] = [];
    for (const { name, dataTypeID, dataTypeModifier } of fields)
      columns.push(`${name}:${await this.#typeName(dataTypeID, dataTypeModifier)}`);
    return columns;
  }

  /** Asks in this session, because the type may not be committed yet. Scripts print no schema. */
  async #typeName(oid: number, modifier: number): Promise<string> {
    const text = `SELECT pg_catalog.format_type(${oid}, ${modifier})`;
    const { results, error } = await this.#connection.query(text);
    if (error !== undefined) throw error;
    return must(results[0]?.rows[0]?.[0], 'format_type returns a row').replace(/^\w+\./, '');
  }
}

function reportOf(report: DatabaseError): Report {
  const { severity = '', code = '', message, position, detail, where, hint } = report;
  return {
    severity,
    sqlState: code,
    message,
    position: position === undefined ? undefined : Number(position),
    detail,
    context: where,
    hint,
  };
}
