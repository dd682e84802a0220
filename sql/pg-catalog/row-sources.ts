/**
 * The ways to build rows of a system table. The rows are grouped into parts. Most parts describe one object, such as a
 * relation or a type. A part's rows can be cached for as long as its origin and its inputs are the same objects.
 */
import type { Descriptor, TypeDescriptor } from '../catalog/descriptors.ts';
import { asRelation } from '../catalog/descriptors.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import { ANY_OBJECT, mentionedIds } from './mentioned-objects.ts';
import type { RelationFacts } from './relation-facts.ts';
import { relationFacts } from './relation-facts.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';

export interface TablePart {
  /** The object that the rows are built from. Its identity is the cache key. */
  readonly origin: object;
  /** The other values that the rows depend on. They are compared by identity. */
  readonly inputs: readonly unknown[];
  readonly rows: () => Iterable<SystemRow>;
}

/** Builds a part for each descriptor that it applies to, or one part that describes no single object. */
export type RowSource =
  | { readonly perObject: (schema: SchemaSnapshot, of: Descriptor) => TablePart | undefined }
  | { readonly shared: (schema: SchemaSnapshot) => TablePart };

type Rows<T> = (from: T) => Iterable<SystemRow>;

export function ofRelations(
  ...all: readonly ((facts: RelationFacts, schema: SchemaSnapshot) => Iterable<SystemRow>)[]
): RowSource {
  return {
    perObject(schema, of) {
      const relation = asRelation(of);
      if (relation === undefined) return undefined;
      const facts = relationFacts(schema, relation);
      return {
        origin: facts,
        inputs: [],
        rows: () => all.flatMap((rows) => [...rows(facts, schema)]),
      };
    },
  };
}

export function ofTypes(
  rows: (type: TypeDescriptor, namespace: number, schema: SchemaSnapshot) => Iterable<SystemRow>,
): RowSource {
  return {
    perObject(schema, of) {
      if (of.kind !== 'type') return undefined;
      const namespace = schema.schemaOid(of.schema);
      return { origin: of, inputs: [namespace], rows: () => rows(of, namespace, schema) };
    },
  };
}

export function ofRoutines(
  rows: (routine: RoutineDescriptor, schema: SchemaSnapshot) => Iterable<SystemRow>,
): RowSource {
  return {
    perObject(schema, of) {
      if (of.kind !== 'routine') return undefined;
      const mentioned = mentionedIds(of).map((id) =>
        id === ANY_OBJECT ? schema.identity : schema.descriptor(id),
      );
      const inputs = [schema.schemaOid(of.schema), schema.roles, ...mentioned];
      return { origin: of, inputs, rows: () => rows(of, schema) };
    },
  };
}

export function ofRoles(rows: Rows<RolesDescriptor>): RowSource {
  return { shared: ({ roles }) => ({ origin: roles, inputs: [], rows: () => rows(roles) }) };
}

/** Builds a part from anything in the snapshot except its relations. */
export function ofNonRelations(rows: Rows<SchemaSnapshot>): RowSource {
  return {
    shared: (schema) => ({ origin: schema.nonRelations, inputs: [], rows: () => rows(schema) }),
  };
}

/** Builds a part from the whole snapshot, so every schema change rebuilds it. */
export function ofSchema(rows: Rows<SchemaSnapshot>): RowSource {
  return {
    shared: (schema) => ({ origin: schema.identity, inputs: [], rows: () => rows(schema) }),
  };
}

/** Builds a part whose rows never change. */
export function ofServer(rows: () => Iterable<SystemRow>): RowSource {
  return { shared: () => ({ origin: rows, inputs: [], rows }) };
}
