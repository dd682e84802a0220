/**
 * The decoder of a replication slot. Its implementation follows in the next commit, with this interface:
 *
 *   static open(ports: LogicalStreamPorts, options: LogicalStreamOptions): Promise<LogicalStream>
 *     throws SqlError for bad plugin options or a missing publication, and KvError (too_old, cancelled)
 *   next(): Promise<OutputBatch>     waits for messages or a higher resolved timestamp (at least about once a second)
 *   resolveSoon(ts: Timestamp): void reaches a published timestamp within a few round trips
 *   readonly isBinary: boolean       true for pgoutput
 *   close(): void                    must also be called after an error
 */
export {};
