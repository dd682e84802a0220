/** The `wal2json` plugin. It selects tables by name, and hands their changes to one of its two formats. */
import type { Timestamp } from '../../../../base/timestamp.ts';
import { fullName } from '../../../parser/names/relation-names.ts';
import type { Plugin, PluginHost } from '../plugin.ts';
import { publishWhole } from '../plugin.ts';
import type { Relation, RelationChange } from '../relation.ts';
import { Format1 } from './format-1.ts';
import { Format2 } from './format-2.ts';
import { readOptions } from './options.ts';

export function wal2json(host: PluginHost): Plugin {
  const options = readOptions(host.options);
  const format = options.version === 1 ? new Format1(host, options) : new Format2(host, options);
  const warned = new WeakSet<Relation>();
  return {
    publicationNames: [],
    select: () => (table) =>
      options.includes(table) ? publishWhole(table, options.operations) : undefined,
    acceptsMessage: options.acceptsMessage,
    message: (ts, offset, message) => format.message(ts, offset, message),
    begin: (ts) => format.begin(ts),
    commit: (ts) => format.commit(ts),
    truncate(ts, offset, relations): void {
      if (format instanceof Format2) format.truncate(ts, offset, relations);
    },
    change(ts: Timestamp, offset: number, change: RelationChange): void {
      const { relation, old } = change;
      if (old === undefined || relation.keys.length > 0) format.change(ts, offset, change);
      else if (!warned.has(relation)) {
        warned.add(relation);
        const name = fullName(relation.table);
        host.warn(
          `updates and deletes of table ${name} are skipped, because it has no replica identity`,
        );
      }
    },
  };
}
