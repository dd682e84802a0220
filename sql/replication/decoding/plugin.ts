/** The interface of output plugins, and the buffer into which they write their messages. */
import { must } from '../../../base/assert.ts';
import { ByteWriter, asBuffer } from '../../../base/bytes.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { PublishedOperation, Publishing } from '../../catalog/publications.ts';
import { isPublishable } from '../../catalog/publications.ts';
import { booleanOf } from '../../catalog/tables/view-options.ts';
import { notSupported, SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Descriptors } from '../../feed/followed-tables.ts';
import type { LogicalMessage } from '../../functions/session-hooks.ts';
import { LongValues } from './long-values.ts';
import type { Relation, RelationChange } from './relation.ts';
import type { OutputBatch, PluginOptions } from './stream-api.ts';
import type { ValuePrinter } from './value-printer.ts';
import type { PluginName } from '../../catalog/replication/slot-rows.ts';
import type { OutputMessage } from '../../session/replication-channel.ts';

/** `offset` is the position of a change within its transaction's LSNs. */
export interface Plugin {
  /** The publications that the consumer has asked for. */
  readonly publicationNames: readonly string[];
  /** Returns how each table of a catalog is published. The inner function may throw a `SqlError`. */
  select(descriptors: Descriptors): (table: TableDescriptor) => Publishing | undefined;
  /** Undefined if the consumer wants no logical decoding messages at all. */
  readonly acceptsMessage: ((prefix: string) => boolean) | undefined;
  begin(ts: Timestamp): void;
  /** A non-transactional message comes outside of `begin` and `commit`. */
  message(ts: Timestamp, offset: number, message: LogicalMessage): void;
  truncate(ts: Timestamp, offset: number, relations: readonly Relation[]): void;
  change(ts: Timestamp, offset: number, change: RelationChange): void;
  commit(ts: Timestamp): void;
}

export interface PluginHost {
  readonly out: Output;
  readonly printer: ValuePrinter;
  readonly options: PluginOptions;
  warn(message: string): void;
}

export class Output {
  readonly writer = new ByteWriter();
  readonly longValues = new LongValues();
  #messages: OutputMessage[] = [];
  #start = 0;

  /** Ends the message that was written since the last call. */
  end(ts: Timestamp, offset: number, isPreamble = false): void {
    const end = this.writer.length;
    this.#messages.push({ ts, offset, isPreamble, start: this.#start, end });
    this.#start = end;
  }

  text(ts: Timestamp, offset: number, text: string): void {
    this.longValues.write(this.writer, text);
    this.end(ts, offset);
  }

  /** Records that the last message belongs to no transaction. */
  markStandalone(): void {
    this.#messages.push({ ...must(this.#messages.pop()), isStandalone: true });
  }

  take(resolved: Timestamp): OutputBatch {
    const bytes = this.writer.take();
    const messages = this.#messages;
    this.#messages = [];
    this.#start = 0;
    return { bytes, messages, resolved };
  }
}

/** Reads the content of a logical decoding message as text, which cannot contain a zero byte. */
export function textUpToNul(bytes: Uint8Array): string {
  const end = bytes.indexOf(0);
  return asBuffer(bytes).toString('utf8', 0, end < 0 ? bytes.length : end);
}

/** Publishes all visible columns of a table under its own name, for the plugins that do not use publications. */
export function publishWhole(
  table: TableDescriptor,
  operations: ReadonlySet<PublishedOperation>,
): Publishing | undefined {
  if (!isPublishable(table)) return undefined;
  const columnIds = table.columns
    .filter(({ isHidden, isVirtual }) => !isHidden && !isVirtual)
    .map(({ id }) => id);
  return { as: table, operations, columnIds, filters: { insert: [], update: [], delete: [] } };
}

/** The options that a consumer has given to a plugin. The last value of a name counts. */
export class OptionReader<Name extends string> {
  readonly #values: ReadonlyMap<string, string | undefined>;

  /** Fails for an option that is not among `names`. */
  constructor(plugin: PluginName, given: PluginOptions, names: readonly Name[]) {
    for (const [name, value] of given) {
      if (names.includes(name as Name)) continue;
      throw new SqlError(
        SQLSTATE.INVALID_PARAMETER_VALUE,
        `option "${name}" = "${value ?? '(null)'}" is unknown`,
        { hint: `The options of ${plugin} are ${names.join(', ')}.` },
      );
    }
    this.#values = new Map(given);
  }

  text(name: Name): string | undefined {
    return this.#values.get(name);
  }

  /** An option without a value is true. */
  flag(name: Name, otherwise = false): boolean {
    if (!this.#values.has(name)) return otherwise;
    const value = booleanOf(this.text(name) ?? 'on');
    if (value === undefined) throw this.invalid(name, 'Use true or false.');
    return value;
  }

  invalid(name: Name, hint: string): SqlError {
    return new SqlError(
      SQLSTATE.INVALID_PARAMETER_VALUE,
      `could not parse value "${this.text(name)}" for parameter "${name}"`,
      { hint },
    );
  }
}

/** A stream cannot tell the changes that a subscription has applied from local ones. */
export function originFilterError(option: string): SqlError {
  return notSupported(
    `option "${option}" is not supported, because changes have no origin`,
    'Omit the option. Do not replicate a table in both directions.',
  );
}
