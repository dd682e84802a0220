/** The interface between a replication slot and the decoder, `LogicalStream`. */
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { SteadyFeedPorts } from '../../../base/kv/steady-feed.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import type { FormatContext } from '../../types/format-context.ts';
import type { TextEncoding } from '../../types/text/encoding.ts';
import type { PluginName } from '../../catalog/replication/slot-rows.ts';
import type { OutputMessage } from '../../session/replication-channel.ts';

/** Names and values in the consumer's order. An option without a value has undefined. */
export type PluginOptions = readonly (readonly [name: string, value: string | undefined])[];

export interface LogicalStreamPorts {
  readonly kv: Pick<KvClient, 'advanceClock' | 'begin' | 'feed' | 'isUnchanged' | 'now'>;
  readonly env: Pick<SteadyFeedPorts, 'scheduler'>;
  readonly scratch: ScratchFiles | undefined;
}

export interface LogicalStreamOptions {
  /** The OID of the slot's database. */
  readonly database: number;
  readonly plugin: PluginName;
  readonly options: PluginOptions;
  /** The stream begins with the first commit above this timestamp. It must be published, and protected from GC. */
  readonly after: Timestamp;
  /** The position that the consumer has given to `START_REPLICATION`. */
  readonly requested?: bigint | undefined;
  /** The consumer's settings for printing values. */
  readonly format: FormatContext;
  /** The encoding of the values in pgoutput's messages. The other plugins write UTF-8, as in PostgreSQL. */
  readonly encoding: TextEncoding;
  /** Returns the catalog of a database that has only the built-in objects. */
  readonly builtIns: () => SchemaSnapshot;
  /** What operators see as the feed's purpose. */
  readonly purpose?: string | undefined;
  /** Receives warnings for the consumer, such as that a publication was dropped. */
  readonly onWarning?: ((message: string) => void) | undefined;
  /** Closes the stream. A pending `next` then throws `cancelled`. */
  readonly signal: AbortSignal;
}

export interface OutputBatch {
  /** About a megabyte at most, unless one message is larger. Later batches do not overwrite it. */
  readonly bytes: Buffer;
  /** Messages above `resolved` belong to one large transaction, which continues in the next batch. */
  readonly messages: readonly OutputMessage[];
  /** Every commit at or below this timestamp is complete with this batch. It never falls. */
  readonly resolved: Timestamp;
}
