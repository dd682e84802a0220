/** Checks that the redundant parts of a database's catalog agree with its descriptors, and that no reference dangles. */
import type { Key } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { decodeName } from '../catalog/store/descriptor-codec.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { isOwnable } from '../catalog/descriptors.ts';
import { nameEntriesOf, parseKeyName } from '../catalog/namespaces.ts';
import { isTemporary } from '../catalog/temporary/temporary-ids.ts';
import type { TxnCatalog } from '../catalog/store/txn-catalog.ts';
import { graphRowsOf, storedGraphRows } from './dependency-graph.ts';
import type { ObjectKinds, CheckedCatalog } from './object-kind.ts';
import { findObject, referencesOf, kindOfDescriptor } from './object-kind.ts';
import { NO_SCHEMA } from '../catalog/publications.ts';
import { requireHeap } from '../errors/out-of-memory.ts';

/** Estimated size of the references that the check derives from one descriptor. */
const CHECK_BYTES = 4096;

/** Returns a sentence for each problem. Temporary objects are skipped, because other sessions may drop what they use. */
export function* catalogProblems(kinds: ObjectKinds, catalog: TxnCatalog): Steps<string[]> {
  const stored = (yield* catalog.scans.all({ withHidden: true })).filter(
    (each) => !isTemporary(each),
  );
  const checked = indexed(stored);
  const source = { catalog, descriptor: (id: number) => wait(checked.byId(id)) };
  // The edges of an older database are missing or wrong until the next DDL statement migrates it.
  const hasGraph = yield* catalog.hasGraph();
  const { keys } = catalog;
  const edges = hasGraph ? yield* storedGraphRows(catalog) : new Map<Key, string>();
  const names = new Map(
    (yield* catalog.scans.rowsOfPart('names')).map(({ key, value }) => [key, decodeName(value)]),
  );
  const schemas = new Set<string>([NO_SCHEMA]);
  const problems: string[] = [];
  for (const descriptor of stored) {
    yield* wait(catalog.pauseIfDue());
    requireHeap(CHECK_BYTES);
    const { kind, id, schema, name } = descriptor;
    const found = Array.from(
      isOwnable(descriptor)
        ? kindOfDescriptor(kinds, descriptor).check(descriptor, checked)
        : strayOverloads(descriptor, checked),
    );
    if (schemas.has(schema) || (yield* catalog.entries.hasSchema(schema))) schemas.add(schema);
    else found.push('is in a schema that does not exist');
    for (const [key, entry] of nameEntriesOf(descriptor)) {
      const stored = names.get(keys.name(schema, key));
      if (stored?.id === id && stored.kind === entry.kind) names.delete(keys.name(schema, key));
      else found.push(`lacks the name entry "${parseKeyName(key).name}"`);
    }
    for (const [key, text] of hasGraph ? graphRowsOf(kinds, keys, descriptor) : []) {
      if (edges.get(key) !== text)
        found.push(`has missing or wrong edges to object ${keys.idsOf(key)[0]}`);
      edges.delete(key);
    }
    for (const { from, to } of hasGraph ? referencesOf(kinds, descriptor) : []) {
      for (const end of [from, to]) {
        if ((yield* findObject(kinds, source, end)) === undefined)
          found.push(
            `refers to ${end.kind} ${end.id}${end.part === 0 ? '' : `.${end.part}`}, which does not exist`,
          );
      }
    }
    problems.push(
      ...Array.from(new Set(found), (problem) => `${kind} ${schema}.${name} (${id}) ${problem}`),
    );
  }
  for (const [key, { id }] of names) {
    problems.push(
      `name entry ${JSON.stringify(keys.nameOf(key))} leads to object ${id}, which does not have that name`,
    );
  }
  for (const key of edges.keys()) {
    const [to, from] = keys.idsOf(key);
    problems.push(
      `edges from object ${from} to object ${to} are stored, but no descriptor declares them`,
    );
  }
  return problems;
}

function indexed(descriptors: readonly Descriptor[]): CheckedCatalog {
  const byId = new Map(descriptors.map((each) => [each.id, each]));
  const byKind = new Map<Descriptor['kind'], readonly Descriptor[]>();
  return {
    byId: (id) => byId.get(id),
    ofKind<K extends Descriptor['kind']>(kind: K) {
      if (!byKind.has(kind))
        byKind.set(
          kind,
          descriptors.filter((each) => each.kind === kind),
        );
      return byKind.get(kind) as readonly Extract<Descriptor, { kind: K }>[];
    },
  };
}

/** An overload list is part of a schema's names, and not an object. */
function* strayOverloads(list: Descriptor, { byId }: CheckedCatalog): Iterable<string> {
  for (const id of 'routineIds' in list ? list.routineIds : []) {
    const routine = byId(id);
    if (routine?.schema !== list.schema || routine.name !== list.name)
      yield `lists routine ${id}, which does not have that name`;
  }
}
