/**
 * Drops objects of any kind together with their dependents. The search visits the dependency graph in the order in
 * which PostgreSQL does, so errors and notices list the same objects in the same order.
 */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import type { Address, Dependency, DependencyType } from '../catalog/dependencies.ts';
import { addressAt, addressKey, addressOf, isSameAddress } from '../catalog/dependencies.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { edgesAround } from './dependency-graph.ts';
import type { CatalogObject } from './object-kind.ts';
import { describeObject, kindAt, DROP_PASSES, kindOfDescriptor } from './object-kind.ts';
import type { SchemaEditor } from './schema-editor.ts';
import { isOwnable } from '../catalog/descriptors.ts';

/** Why an object is dropped: the statement names it, it owns a dependent, or an edge of that type leads to it. */
type Reason = 'named' | 'owner' | DependencyType;

interface Target extends CatalogObject {
  readonly reasons: Set<Reason>;
  /** The object through which the search first reached this one. */
  readonly cause: Target | undefined;
  /** The original, if the object is a partition's copy of an index, key or trigger. */
  readonly original: Address | undefined;
  /** True for an object with its own descriptor, which includes its columns. */
  readonly isWhole: boolean;
}

export interface DropOptions {
  /** Set if the objects are an implementation detail of another change. Event triggers then do not list them. */
  readonly isInternal?: boolean;
  readonly cascade: boolean;
  /** Objects that count as named, but that the caller removes itself later in the statement. */
  readonly later?: readonly Address[];
}

/** Drops the objects as one set, so they may depend on each other. The caller must have checked the privileges. */
export function* dropAll(
  editor: SchemaEditor,
  named: readonly Address[],
  { cascade, later = [], isInternal = false }: DropOptions,
): Steps<void> {
  const search = new DependentSearch(editor, [...named, ...later]);
  const targets = yield* search.run();
  for (const target of targets) {
    const { original, reasons } = target;
    if (original === undefined || reasons.has('partition parent') || reasons.has('partition table'))
      continue;
    throw yield* requiredBy(editor, target, original);
  }
  const dependents = targets.filter(needsCascade).reverse();
  if (dependents.length > 0 && !cascade) {
    const only =
      named.length + later.length === 1 ? yield* editor.object(must(named[0])) : undefined;
    throw stillHasDependents(editor, only, dependents);
  }
  noteCascade(editor, dependents);
  yield* lockHolders(editor, targets);
  if (!isInternal) yield* recordInJournal(editor, targets, later);
  const isDropped = (address: Address): boolean => search.includes(address);
  const wholes = new Set(targets.filter(({ isWhole }) => isWhole).map(({ address }) => address.id));
  for (const { address, isWhole } of targets.toSorted((a, b) => passOf(a) - passOf(b))) {
    if ((!isWhole && wholes.has(address.id)) || later.some((each) => isSameAddress(each, address)))
      continue;
    // An earlier drop may have changed the descriptor.
    const object = yield* editor.object(address);
    if (object !== undefined) yield* object.kind.drop(editor, object.value, isDropped);
  }
}

function* recordInJournal(
  editor: SchemaEditor,
  targets: readonly Target[],
  later: readonly Address[],
): Steps<void> {
  const { journal } = editor.ports;
  if (journal?.ports.names === undefined) return;
  const names = yield* journal.ports.names();
  for (const { address, reasons } of targets) {
    if (later.some((each) => isSameAddress(each, address))) continue;
    const isNormal = reasons.has('normal') || reasons.has('owner');
    journal.noteDropped(
      names,
      yield* editor.objectAddress(address),
      reasons.has('named'),
      isNormal,
    );
  }
}

/** Visits each object before its dependents, which are dropped first. */
function* lockHolders(editor: SchemaEditor, targets: readonly Target[]): Steps<void> {
  for (const { address, isWhole } of targets.toReversed()) {
    const holder = yield* editor.descriptor(address.id);
    if (holder === undefined || !isOwnable(holder)) continue;
    const kind = kindOfDescriptor(editor.ports.kinds, holder);
    if (kind.lockForDrop !== undefined) yield* kind.lockForDrop(editor, holder, isWhole);
  }
}

function passOf({ isWhole, kind }: Target): number {
  return DROP_PASSES.indexOf(isWhole ? 'descriptors' : (kind.dropPass ?? 'parts'));
}

function needsCascade({ reasons }: Target): boolean {
  return [...reasons].every((reason) => reason === 'normal' || reason === 'owner');
}

/** The edges around one descriptor. They are indexed because a publication can have thousands of parts. */
interface Edges {
  readonly all: readonly Dependency[];
  readonly byEnd: ReadonlyMap<string, readonly Dependency[]>;
}

function indexed(edges: readonly Dependency[]): Edges {
  const all = edges.filter(({ type }) => type !== 'embedded');
  const byEnd = new Map<string, Dependency[]>();
  for (const edge of all) {
    for (const key of [addressKey(edge.from), addressKey(edge.to)]) {
      byEnd.getOrInsert(key, []).push(edge);
    }
  }
  return { all, byEnd };
}

/** A depth-first search for everything that must be dropped with the named objects. */
class DependentSearch {
  readonly #editor: SchemaEditor;
  readonly #named: readonly Address[];
  /** The objects that have been reached, including those whose dependents are still being visited. */
  readonly #reached = new Map<string, Target>();
  readonly #wholes = new Set<number>();
  /** The objects whose visit has ended. Each comes after its dependents. */
  readonly #finished: Target[] = [];
  readonly #edges = new Map<number, Edges>();

  constructor(editor: SchemaEditor, named: readonly Address[]) {
    this.#editor = editor;
    this.#named = named;
  }

  *run(): Steps<readonly Target[]> {
    for (const address of this.#named) yield* this.#visit(address, ['named'], undefined);
    return this.#finished.filter(({ address }) => !this.#isColumnOfWhole(address));
  }

  includes(address: Address): boolean {
    return this.#reached.has(addressKey(address)) || this.#isColumnOfWhole(address);
  }

  #isColumnOfWhole({ kind, id }: Address): boolean {
    return kind === 'column' && this.#wholes.has(id);
  }

  *#visit(address: Address, reasons: readonly Reason[], cause: Target | undefined): Steps<void> {
    const editor = this.#editor;
    const key = addressKey(address);
    const reached = this.#reached.get(key);
    for (const reason of reasons) reached?.reasons.add(reason);
    if (reached !== undefined || this.#isColumnOfWhole(address)) return;
    const object = yield* editor.object(address);
    if (object === undefined) return;
    yield* editor.ports.yieldIfDue();
    const holder = yield* editor.descriptor(address.id);
    const isWhole = holder !== undefined && isSameAddress(addressOf(holder), address);
    const isOwn = (end: Address): boolean =>
      isSameAddress(end, address) || (isWhole && end.kind === 'column' && end.id === address.id);
    const edges = (yield* this.#edgesOf(object, isWhole)).filter(
      ({ from, to }) => isOwn(from) !== isOwn(to),
    );
    const outgoing = (wanted: DependencyType): Address | undefined =>
      edges.find(({ from, type }) => type === wanted && isOwn(from))?.to;

    const original = outgoing('partition parent');
    const owner = outgoing('extension') ?? outgoing('internal');
    if (owner !== undefined && !this.includes(owner)) {
      if (cause === undefined) {
        const whole = owner.kind === 'column' ? addressAt('relation', owner.id) : owner;
        if (this.#named.some((each) => isSameAddress(each, owner) || isSameAddress(each, whole)))
          return;
        throw yield* requiredBy(editor, object, original ?? owner);
      }
      // The owner is dropped instead, and its visit comes back to this object.
      const ofPartition = reasons.filter((reason) => reason.startsWith('partition'));
      yield* this.#visit(owner, ['owner', ...ofPartition], cause);
      if (this.includes(owner)) return yield* this.#visit(address, reasons, cause);
    }

    const { kind, value } = object;
    const target = { address, kind, value, reasons: new Set(reasons), cause, original, isWhole };
    this.#reached.set(key, target);
    if (isWhole) this.#wholes.add(address.id);
    for (const { from, type } of yield* this.#newestFirst(edges.filter(({ to }) => isOwn(to))))
      yield* this.#visit(from, [type], target);
    this.#finished.push(target);
  }

  *#edgesOf(
    { address, kind, value }: CatalogObject,
    isWhole: boolean,
  ): Steps<readonly Dependency[]> {
    let edges = this.#edges.get(address.id);
    if (edges === undefined) {
      edges = indexed(yield* edgesAround(this.#editor, address.id));
      this.#edges.set(address.id, edges);
    }
    const declared = isWhole ? edges.all : (edges.byEnd.get(addressKey(address)) ?? []);
    return [...declared, ...(yield* kind.impliedDependencies(this.#editor, value))];
  }

  /** Sorts edges by descending OID of the dependent. */
  *#newestFirst(edges: readonly Dependency[]): Steps<readonly Dependency[]> {
    const keyed: { edge: Dependency; oid: number; classId: number; column: number }[] = [];
    for (const edge of edges) {
      const holder = yield* this.#editor.descriptor(edge.from.id);
      const kind = kindAt(this.#editor.ports.kinds, edge.from, holder);
      const [classId, oid, column = 0] = kind.catalogAddress(edge.from, holder);
      keyed.push({ edge, oid: kind.isCreatedFirst === true ? 0 : oid, classId, column });
    }
    keyed.sort((a, b) => b.oid - a.oid || a.classId - b.classId || a.column - b.column);
    return keyed.map(({ edge }) => edge);
  }
}

function* requiredBy(editor: SchemaEditor, object: CatalogObject, owner: Address): Steps<SqlError> {
  const whole = describeObject(editor, must(yield* editor.object(owner)));
  return new SqlError(
    SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
    `cannot drop ${describeObject(editor, object)} because ${whole} requires it`,
    { hint: `You can drop ${whole} instead.` },
  );
}

function stillHasDependents(
  editor: SchemaEditor,
  only: CatalogObject | undefined,
  dependents: readonly Target[],
): SqlError {
  const lines = dependents.map(
    (each) =>
      `${describeObject(editor, each)} depends on ${describeObject(editor, must(each.cause))}`,
  );
  return new SqlError(
    SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
    only === undefined
      ? 'cannot drop desired object(s) because other objects depend on them'
      : `cannot drop ${describeObject(editor, only)} because other objects depend on it`,
    {
      detail: formatDetailLines(lines),
      hint: 'Use DROP ... CASCADE to drop the dependent objects too.',
    },
  );
}

function noteCascade(editor: SchemaEditor, dependents: readonly Target[]): void {
  const lines = dependents.map((each) => `drop cascades to ${describeObject(editor, each)}`);
  const { ports } = editor;
  if (lines.length === 1) ports.notice('00000', must(lines[0]));
  if (lines.length > 1)
    ports.notice(
      '00000',
      `drop cascades to ${lines.length} other objects`,
      formatDetailLines(lines),
    );
}

/** Maximum number of dependents listed in a message. As in PostgreSQL, the rest are only counted. */
const SHOWN_MAX = 100;

function formatDetailLines(lines: readonly string[]): string {
  const left = lines.length - SHOWN_MAX;
  const shown = lines.slice(0, SHOWN_MAX);
  if (left > 0)
    shown.push(`and ${left} other ${left === 1 ? 'object' : 'objects'} (see server log for list)`);
  return shown.join('\n');
}
