/**
 * Who may read a relation of the past. What counts is who may now, or a privilege that was taken back would go on for as
 * long as old rows are kept. What is gone, only its owner may read.
 */
import type { Descriptor, TableDescriptor } from '../descriptors.ts';
import type { Owned } from './rights.ts';
import { isOwnable } from '../descriptors.ts';

/** `then` with what `now` says of who may read it; `now` undefined: it is gone. */
export function withRightsOf(then: Descriptor, now: Descriptor | undefined): Descriptor {
  if (!isOwnable(then)) return then;
  if (then.kind === 'table') return tableWithRightsOf(then, now);
  const { owner, acl } = rightsOf(then, now);
  if (then.kind !== 'view') return { ...then, owner, acl };
  const known = now?.kind === 'view' ? now.columns : [];
  const columns = then.columns.map((column) => {
    return { ...column, acl: known.find(({ name }) => name === column.name)?.acl };
  });
  return { ...then, owner, acl, columns };
}

function rightsOf(then: Owned, now: Descriptor | undefined): Owned {
  return now === undefined || !isOwnable(now) ? { owner: then.owner, acl: undefined } : now;
}

/** Of a table only its schema is taken from then: whatever else there is may say who sees what. */
function tableWithRightsOf(then: TableDescriptor, now: Descriptor | undefined): TableDescriptor {
  const known = now?.kind === 'table' ? now : { ...then, acl: undefined, columns: [] };
  return {
    ...known,
    schema: then.schema,
    name: then.name,
    version: then.version,
    columns: then.columns.map((column) => {
      return { ...column, acl: known.columns.find(({ id }) => id === column.id)?.acl };
    }),
    primary: then.primary,
    hasPrimaryKey: then.hasPrimaryKey,
    indexes: then.indexes,
    checks: then.checks,
    foreignKeys: then.foreignKeys,
    referencedBy: then.referencedBy,
  };
}
