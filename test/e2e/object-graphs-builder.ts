/**
 * A graph of catalog objects while it is generated. It names the objects, gives them their common operations, and keeps
 * the types, tables and expressions that later objects can use.
 */
import type { Dice } from '../fuzz/stories/story.ts';

export interface Operation {
  readonly sql: string;
  /** The old and the new name, if the operation renames or moves the object. */
  readonly renames?: readonly [string, string];
}

export interface GraphObject {
  readonly name: string;
  readonly ddl: string;
  /** A statement that uses the object. Its result does not depend on the state of a sequence. */
  readonly probe: string | undefined;
  readonly operations: readonly Operation[];
}

/** Returns the names of the generated objects that a text mentions. */
export function namesIn(text: string): string[] {
  return text.match(/[a-z]+_\d+|@#+@/g) ?? [];
}

/** What an expression may do. Each level includes the lower ones. */
export const IMMUTABLE = 0;
export const NO_SUBQUERY = 1;
export const ANYTHING = 2;

interface Term {
  readonly level: number;
  readonly of: (argument: string) => string;
}

interface Relation {
  /** The qualified name. */
  readonly ref: string;
  readonly integers: string[];
  /** Columns of user-defined types and collations. */
  readonly others: string[];
}

interface Table extends Relation {
  readonly isPartitioned: boolean;
}

export interface Named {
  readonly name: string;
  readonly ref: string;
}

interface Definition {
  readonly ddl: string;
  readonly probe?: string;
  /** The argument list that identifies a routine or operator. */
  readonly signature?: string;
  readonly extra?: readonly Operation[];
}

export const drops = (sql: string): Operation[] => [{ sql }, { sql: `${sql} cascade` }];

export const rename = (prefix: string, name: string): Operation => ({
  sql: `${prefix} to ${name}_new`,
  renames: [name, `${name}_new`],
});

export const comment = (target: string): Operation => ({ sql: `comment on ${target} is 'note'` });

export class GraphBuilder {
  readonly objects: GraphObject[] = [];
  readonly dice: Dice;
  readonly schemas: string[] = [];
  readonly roles: string[] = [];
  readonly terms: Term[] = [{ level: IMMUTABLE, of: (x) => `abs(${x})` }];
  readonly types: { readonly sql: string; readonly value: string }[] = [];
  readonly tables: Table[] = [];
  readonly relations: Relation[] = [];
  /** The objects that each `DROP` keyword can name. */
  readonly #droppable = new Map<string, string[]>();
  #count = 0;

  constructor(dice: Dice) {
    this.dice = dice;
  }

  name(prefix: string): string {
    return `${prefix}_${++this.#count}`;
  }

  named(prefix: string): Named {
    const name = this.name(prefix);
    return { name, ref: `${this.dice.pick(this.schemas)}.${name}` };
  }

  expression(level: number, argument: string): string {
    const terms = this.terms.filter((term) => term.level <= level);
    return `(${this.dice.several(1, 2, () => this.dice.pick(terms).of(argument)).join(' + ')})`;
  }

  add(name: string, ddl: string, probe: string | undefined, operations: Operation[]): void {
    this.objects.push({ name, ddl, probe, operations });
  }

  /** Adds an object that has a schema and an owner. */
  addOwned(keyword: string, { name, ref }: Named, definition: Definition): void {
    const { ddl, probe, signature = '', extra = [] } = definition;
    const dice = this.dice;
    const target = `${keyword} ${ref}${signature}`;
    const schema = dice.pick(this.schemas.filter((each) => !ref.startsWith(`${each}.`)));
    const giveAway = (): string => `alter ${target} owner to ${dice.pick(this.roles)}`;
    const operations = [
      ...drops(`drop ${target}`),
      { sql: `alter ${target} set schema ${schema}`, renames: [ref, `${schema}.${name}`] as const },
      dice.chance(0.5) ? { sql: giveAway() } : comment(target),
      ...extra,
    ];
    if (keyword !== 'operator') operations.push(rename(`alter ${target} rename`, name));
    const peers = this.#droppable.get(keyword) ?? [];
    if (peers.length > 0) operations.push(dice.pick(drops(`drop ${target}, ${dice.pick(peers)}`)));
    this.#droppable.set(keyword, [...peers, ref + signature]);
    // A sequence that belongs to a column must have the owner of its table.
    const isGiven = keyword !== 'sequence' && dice.chance(0.3);
    this.add(name, isGiven ? `${ddl};\n${giveAway()}` : ddl, probe, operations);
  }

  addRelation(relation: Relation): void {
    this.relations.push(relation);
    this.terms.push({ level: ANYTHING, of: () => this.subquery(relation) });
  }

  subquery({ ref, integers }: Relation): string {
    return `(select coalesce(max(${this.dice.pick(integers)}), 0) from ${ref})`;
  }

  plainTable(): Table {
    return this.dice.pick(this.tables.filter(({ isPartitioned }) => !isPartitioned));
  }

  addType(ref: string, value: string): void {
    this.types.push({ sql: ref, value }, { sql: `${ref}[]`, value: `array[${value}]` });
  }
}
