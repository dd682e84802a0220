/** The rows of `quorate_leader`, which tells an application where to connect for a tenant. */
import { must } from '../../base/assert.ts';
import { untilAborted } from '../../base/cancellation.ts';
import type { NodeId } from '../../base/ids.ts';
import { indexPrefix } from '../../base/kv/keyspace.ts';
import type { Span } from '../../base/span.ts';
import { prefixSpan } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { run } from '../../base/steps.ts';
import type { Descriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { storageIdOf } from '../catalog/descriptors.ts';
import { isPartitioned, membersOf, readTree } from '../catalog/partitions/inheritance-tree.ts';
import { partitionMapOf, typesOfKey } from '../catalog/partitions/partition-map.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import { requirePermanentTable } from '../catalog/temporary/temporary-checks.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { evaluating } from '../exec/evaluation-wait.ts';
import { codecOf, indexSpan, keyColumnsOf, ordinalsOf } from '../exec/tables/table-codec.ts';
import { withCatalog } from '../session/catalog/table-lookup.ts';
import { SessionEvalContext } from '../session/evaluation/session-eval-context.ts';
import { QUESTIONS } from '../session/questions.ts';
import type { SqlAddress } from '../session/session-api.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import {
  isFilteredForSession,
  requireColumnPrivilege,
} from '../session/statements/privilege-checks.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { decodeText } from '../types/text-format.ts';

type Lookup = (id: number) => Steps<Descriptor | undefined>;

/** The arguments are the table's OID and the key values as text. Returns a row for each range that may hold the key. */
export async function leaderRows(
  ctx: SessionContext,
  [oid, ...texts]: readonly Datum[],
): Promise<Iterable<SystemRow>> {
  const spans = await run(
    withCatalog(ctx, (catalog) =>
      catalog.withoutReadSet(
        tenantSpans(ctx, (id) => catalog.byId(id), oid as number, texts as string[]),
      ),
    ),
  );
  const leaders = new Map<number, NodeId | undefined>();
  for (const span of spans)
    for (const { rangeId, leader } of await ctx.shared.kv.listRanges(span, ctx.signal))
      leaders.set(rangeId, leader);
  const asking = Array.from(
    new Set(leaders.values()),
    async (node) => [node, node && (await addressOf(ctx, node))] as const,
  );
  const addresses = new Map(await untilAborted(Promise.all(asking), ctx.signal));
  return Array.from(leaders, ([rangeId, node]) => ({
    range_id: BigInt(rangeId),
    node_id: node,
    ...addresses.get(node),
  }));
}

function addressOf({ shared }: SessionContext, node: NodeId): Promise<SqlAddress | undefined> {
  return node === shared.kv.nodeId
    ? Promise.resolve(shared.sqlAddress?.())
    : shared.kv.peers.askPeer(node, QUESTIONS.sqlAddress, {});
}

function* tenantSpans(
  ctx: SessionContext,
  byId: Lookup,
  oid: number,
  texts: readonly string[],
): Steps<readonly Span[]> {
  const table = yield* byId(oid);
  if (table?.kind !== 'table') {
    const name = table !== undefined && 'name' in table ? `"${table.name}"` : `relation ${oid}`;
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `${name} is not a user table`);
  }
  requirePermanentTable(table);
  if (!isPartitioned(table)) return [yield* primaryKeySpan(ctx, table, texts)];
  // Partition bounds are public, so the result reveals nothing about the rows.
  requireColumnPrivilege(ctx, table, 'r', []);
  const types = typesOfKey(table, must(table.family?.key));
  if (texts.length !== types.length) throw wrongCount(table, 'partition key', types, texts);
  const place = partitionMapOf(table).find(yield* decoded(ctx, types, texts));
  const partition =
    place === undefined ? undefined : (yield* readTree(table, byId)).children[place];
  return (partition === undefined ? [] : membersOf(partition))
    .filter((member) => !isPartitioned(member.table))
    .map(({ table }) => prefixSpan(indexPrefix(storageIdOf(table), table.primary.id)));
}

/** A series of calls could find the range boundaries, which are stored keys. So the user must be able to read those. */
function* primaryKeySpan(
  ctx: SessionContext,
  table: TableDescriptor,
  texts: readonly string[],
): Steps<Span> {
  const ordinals = ordinalsOf(table, table.primary).filter((i) => !must(table.columns[i]).isHidden);
  requireColumnPrivilege(ctx, table, 'r', ordinals);
  if (isFilteredForSession(ctx, table)) {
    throw new SqlError(
      SQLSTATE.INSUFFICIENT_PRIVILEGE,
      `permission denied for table ${table.name}`,
      {
        detail: 'Row-level security applies to the table, and range boundaries reveal its keys.',
        hint: 'Partition the table by tenant, or use a role that bypasses row-level security.',
      },
    );
  }
  const types = ordinals.map((i) => must(table.columns[i]).type);
  if (texts.length === 0 || texts.length > types.length)
    throw wrongCount(table, 'primary key', types, texts);
  const bound = { values: yield* decoded(ctx, types, texts), isInclusive: true };
  return indexSpan(codecOf(table).prefix, keyColumnsOf(table, table.primary), bound, bound);
}

function decoded(
  ctx: SessionContext,
  types: readonly SqlType[],
  texts: readonly string[],
): Steps<Datum[]> {
  const evalContext = new SessionEvalContext(ctx);
  return evaluating(() => texts.map((text, i) => decodeText(must(types[i]), text, evalContext)));
}

function wrongCount(
  table: TableDescriptor,
  key: string,
  types: readonly SqlType[],
  texts: readonly string[],
): SqlError {
  return new SqlError(
    SQLSTATE.INVALID_PARAMETER_VALUE,
    `wrong number of values for the ${key} of "${table.name}"`,
    {
      detail: `Values given: ${texts.length}. Columns in the key: ${types.length}.`,
      hint: 'Pass the whole partition key of a partitioned table, or else the first columns of the primary key.',
    },
  );
}
