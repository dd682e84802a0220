/**
 * Generates a random graph of catalog objects, with the operations to try on each object.
 *
 * Every object has a unique name such as `view_7`, and its DDL names only earlier objects. The edges of the graph can
 * therefore be read from the DDL. Most objects offer an integer expression that uses them, and later objects build
 * their defaults, checks, bodies and queries from these expressions.
 */
import { seededRandom } from '../../src/app/sim/world.ts';
import { Dice } from '../fuzz/stories/story.ts';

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
const IMMUTABLE = 0;
const NO_SUBQUERY = 1;
const ANYTHING = 2;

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

interface Named {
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

const insertInto = (table: string): string =>
  `insert into ${table} as t default values returning to_jsonb(t) - 'counter' - 'counter_new'`;

const drops = (sql: string): Operation[] => [{ sql }, { sql: `${sql} cascade` }];

const rename = (prefix: string, name: string): Operation => ({
  sql: `${prefix} to ${name}_new`,
  renames: [name, `${name}_new`],
});

const comment = (target: string): Operation => ({ sql: `comment on ${target} is 'note'` });

class Graph {
  readonly objects: GraphObject[] = [];
  readonly #dice: Dice;
  readonly #schemas: string[] = [];
  readonly #roles: string[] = [];
  readonly #terms: Term[] = [{ level: IMMUTABLE, of: (x) => `abs(${x})` }];
  readonly #types: { readonly sql: string; readonly value: string }[] = [];
  readonly #tables: Table[] = [];
  readonly #relations: Relation[] = [];
  /** The objects that each `DROP` keyword can name. */
  readonly #droppable = new Map<string, string[]>();
  #count = 0;

  constructor(dice: Dice) {
    this.#dice = dice;
    for (let i = 0; i < 2; i++) this.#role();
    for (let i = 0; i < 3; i++) this.#schema();
    this.#table();
    this.#enum();
    this.#function('return');
    const makers = [
      () => this.#table(),
      () => this.#partitionedTable(),
      () => this.#childTable(),
      () => this.#composite(),
      () => this.#domain(),
      () => this.#range(),
      () => this.#sequence(),
      () => this.#collation(),
      () => this.#textSearch(),
      () => this.#extension(),
      () => this.#statistics(),
      () => this.#view('view'),
      () => this.#view('materialized view'),
      () => this.#groupedView(),
      () => this.#function('string'),
      () => this.#function('atomic'),
      () => this.#function('return'),
      () => this.#typedFunction(),
      () => this.#procedure(),
      () => this.#aggregate(),
      () => this.#operator(),
      () => this.#cast(),
      () => this.#trigger(),
      () => this.#policy(),
      () => this.#index(),
      () => this.#column('default'),
      () => this.#column('generated'),
      () => this.#column('typed'),
      () => this.#constraint('check'),
      () => this.#constraint('unique'),
      () => this.#constraint('foreign'),
    ];
    makers.push(
      () => this.#view('view'),
      () => this.#index(),
      () => this.#column('typed'),
    );
    while (makers.length > 0) makers.splice(dice.int(0, makers.length - 1), 1)[0]!();
    // No object depends on a publication, and it comes late so that it can name any table and column.
    this.#publication();
    this.#subscription();
    this.#eventTrigger();
  }

  #name(prefix: string): string {
    return `${prefix}_${++this.#count}`;
  }

  #named(prefix: string): Named {
    const name = this.#name(prefix);
    return { name, ref: `${this.#dice.pick(this.#schemas)}.${name}` };
  }

  #expression(level: number, argument: string): string {
    const terms = this.#terms.filter((term) => term.level <= level);
    return `(${this.#dice.several(1, 2, () => this.#dice.pick(terms).of(argument)).join(' + ')})`;
  }

  #add(name: string, ddl: string, probe: string | undefined, operations: Operation[]): void {
    this.objects.push({ name, ddl, probe, operations });
  }

  /** Adds an object that has a schema and an owner. */
  #addOwned(keyword: string, { name, ref }: Named, definition: Definition): void {
    const { ddl, probe, signature = '', extra = [] } = definition;
    const dice = this.#dice;
    const target = `${keyword} ${ref}${signature}`;
    const schema = dice.pick(this.#schemas.filter((each) => !ref.startsWith(`${each}.`)));
    const giveAway = (): string => `alter ${target} owner to ${dice.pick(this.#roles)}`;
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
    this.#add(name, isGiven ? `${ddl};\n${giveAway()}` : ddl, probe, operations);
  }

  #role(): void {
    const name = this.#name('graphrole');
    this.#roles.push(name);
    // Superusers can own anything without further grants.
    this.#add(name, `create role ${name} superuser`, undefined, [
      { sql: `drop role ${name}` },
      ...drops(`drop owned by ${name}`),
      { sql: `reassign owned by ${name} to current_user` },
      rename(`alter role ${name} rename`, name),
    ]);
  }

  /** It has no slot, so that it can be dropped in a transaction and without a publisher. */
  #subscription(): void {
    const name = this.#name('subscription');
    const target = `subscription ${name}`;
    const ddl = `create ${target} connection 'host=publisher' publication p with (connect = false, slot_name = none);
      alter ${target} owner to ${this.#roles[1]}`;
    this.#add(name, ddl, undefined, [
      { sql: `drop ${target}` },
      { sql: `alter ${target} owner to ${this.#roles[0]}` },
      rename(`alter ${target} rename`, name),
      comment(target),
    ]);
  }

  #eventTrigger(): void {
    const name = this.#name('watch');
    const routine = `${this.#schemas[0]}.${name}()`;
    const target = `event trigger ${name}`;
    const ddl = `create function ${routine} returns event_trigger language plpgsql as 'begin end';
      create ${target} on sql_drop when tag in ('drop function') execute function ${routine}`;
    this.#add(name, ddl, undefined, [
      { sql: `drop ${target}` },
      { sql: `drop function ${routine}` },
      { sql: `drop function ${routine} cascade` },
      rename(`alter ${target} rename`, name),
      comment(target),
    ]);
  }

  #schema(): void {
    const name = this.#name('schema');
    const owner = this.#schemas.length === 0 ? ` authorization ${this.#roles[0]}` : '';
    this.#add(name, `create schema ${name}${owner}`, undefined, [
      ...drops(`drop schema ${name}`),
      ...this.#schemas.slice(-1).map((other) => ({ sql: `drop schema ${name}, ${other} cascade` })),
      rename(`alter schema ${name} rename`, name),
      { sql: `alter schema ${name} owner to ${this.#dice.pick(this.#roles)}` },
      comment(`schema ${name}`),
    ]);
    this.#schemas.push(name);
  }

  #columnOperations(table: string, column: string, type: string): Operation[] {
    return [
      ...drops(`alter table ${table} drop column ${column}`),
      rename(`alter table ${table} rename column ${column}`, column),
      { sql: `alter table ${table} alter column ${column} type ${type}` },
    ];
  }

  #constraintOperations(table: string, name: string): Operation[] {
    return [
      ...drops(`alter table ${table} drop constraint ${name}`),
      rename(`alter table ${table} rename constraint ${name}`, name),
    ];
  }

  #addRelation(relation: Relation): void {
    this.#relations.push(relation);
    this.#terms.push({ level: ANYTHING, of: () => this.#subquery(relation) });
  }

  #subquery({ ref, integers }: Relation): string {
    return `(select coalesce(max(${this.#dice.pick(integers)}), 0) from ${ref})`;
  }

  #addTable(named: Named, ddl: string, isPartitioned: boolean, extra: Operation[]): void {
    const { name, ref } = named;
    this.#addOwned('table', named, {
      ddl,
      probe: insertInto(ref),
      extra: [
        ...this.#columnOperations(ref, 'amount', 'bigint'),
        ...this.#constraintOperations(ref, `${name}_pkey`),
        ...extra,
      ],
    });
    const table = { ref, integers: ['id', 'amount'], others: [], isPartitioned };
    this.#tables.push(table);
    this.#addRelation(table);
    this.#terms.push({ level: NO_SUBQUERY, of: () => `coalesce((null::${ref}).amount, 1)` });
  }

  #table(): void {
    const named = this.#named('table');
    const { ref } = named;
    const counter = this.#dice.pick(['serial', 'int generated by default as identity']);
    const amount = `amount int default ${this.#expression(NO_SUBQUERY, '1')}`;
    const ddl = `create table ${ref} (id int primary key default 2, ${amount}, counter ${counter});
insert into ${ref} values (1, 1)`;
    this.#addTable(named, ddl, false, [
      ...this.#columnOperations(ref, 'counter', 'bigint'),
      ...drops(`drop sequence ${ref}_counter_seq`),
      { sql: `alter sequence ${ref}_counter_seq rename to ${named.name}_numbers` },
      { sql: `drop index ${ref}_pkey` },
      { sql: `drop type ${ref}` },
    ]);
    const holder = this.#named('holder');
    this.#addOwned('table', holder, {
      ddl: `create table ${holder.ref} (item ${this.#rowTypeSource()}${this.#dice.pick(['', '[]'])})`,
      probe: insertInto(holder.ref),
    });
  }

  /** Adds a table for use as a column type, which would stop other tables from getting columns with defaults. */
  #rowTypeSource(): string {
    const named = this.#named('rowtype');
    const { ref } = named;
    this.#addOwned('table', named, {
      ddl: `create table ${ref} (amount int, label text)`,
      extra: this.#columnOperations(ref, 'amount', 'bigint'),
    });
    this.#types.push({ sql: ref, value: `'(1,a)'::${ref}` });
    return ref;
  }

  #partitionedTable(): void {
    const named = this.#named('parent');
    const key = this.#dice.pick(['range', 'list']);
    const columns = `id int primary key default 2, amount int default ${this.#expression(NO_SUBQUERY, '1')}`;
    const ddl = `create table ${named.ref} (${columns}) partition by ${key} (id)`;
    this.#addTable(named, ddl, true, this.#columnOperations(named.ref, 'id', 'bigint'));
    const part = this.#named('partition');
    const bound = key === 'range' ? 'from (0) to (9)' : 'in (1, 2)';
    this.#addOwned('table', part, {
      ddl: `create table ${part.ref} partition of ${named.ref} for values ${bound}`,
      probe: insertInto(named.ref),
      extra: [{ sql: `drop index ${part.ref}_pkey` }],
    });
    this.#addRelation({ ref: part.ref, integers: ['id', 'amount'], others: [] });
  }

  #plainTable(): Table {
    return this.#dice.pick(this.#tables.filter(({ isPartitioned }) => !isPartitioned));
  }

  #childTable(): void {
    const named = this.#named('child');
    const { ref } = named;
    this.#addOwned('table', named, {
      ddl: `create table ${ref} (counter int default 0) inherits (${this.#plainTable().ref})`,
      probe: insertInto(ref),
      extra: [this.#dice.pick(this.#columnOperations(ref, 'amount', 'bigint'))],
    });
    this.#addRelation({ ref, integers: ['id', 'amount'], others: [] });
  }

  #column(form: 'default' | 'generated' | 'typed'): void {
    const table = this.#dice.pick(this.#tables);
    const name = this.#name('column');
    const { sql, value } = this.#dice.pick(this.#types);
    const definitions = {
      default: () => `int default ${this.#expression(NO_SUBQUERY, '1')}`,
      generated: () => `int generated always as (${this.#expression(IMMUTABLE, 'amount')}) stored`,
      typed: () => `${sql} default ${value}`,
    };
    const ddl = `alter table ${table.ref} add column ${name} ${definitions[form]()}`;
    this.#add(name, ddl, insertInto(table.ref), [
      ...this.#columnOperations(table.ref, name, form === 'typed' ? 'text' : 'bigint'),
      comment(`column ${table.ref}.${name}`),
    ]);
    (form === 'typed' ? table.others : table.integers).push(name);
  }

  #constraint(form: 'check' | 'unique' | 'foreign'): void {
    const table = this.#dice.pick(this.#tables);
    const name = this.#name(form);
    const column = this.#dice.pick(table.integers.slice(1));
    const definitions = {
      check: () => `constraint ${name} check (${this.#expression(NO_SUBQUERY, column)} >= 0)`,
      unique: () => `constraint ${name} unique (id, ${column})`,
      foreign: () =>
        `link int default 1, add constraint ${name} foreign key (link) references ${this.#plainTable().ref}`,
    };
    this.#add(name, `alter table ${table.ref} add ${definitions[form]()}`, insertInto(table.ref), [
      ...this.#constraintOperations(table.ref, name),
      comment(`constraint ${name} on ${table.ref}`),
    ]);
  }

  #index(): void {
    const table = this.#dice.pick(this.#tables);
    const name = this.#name('index');
    const ref = table.ref.replace(/\..*/, `.${name}`);
    const column = this.#dice.pick(table.integers);
    const expression = this.#expression(IMMUTABLE, column);
    const key = this.#dice.pick([`(${column})`, `(${expression})`, `(id) where ${expression} > 0`]);
    this.#add(name, `create index ${name} on ${table.ref} ${key}`, insertInto(table.ref), [
      { sql: `drop index ${ref}` },
      rename(`alter index ${ref} rename`, name),
      comment(`index ${ref}`),
    ]);
  }

  /** A statistics object has the schema and owner of its table, so there are no operations that change them. */
  #statistics(): void {
    const table = this.#dice.pick(this.#tables);
    const name = this.#name('statistics');
    const ref = table.ref.replace(/\..*/, `.${name}`);
    const column = this.#dice.pick(table.integers.slice(1));
    this.#add(name, `create statistics ${ref} on id, ${column} from ${table.ref}`, undefined, [
      { sql: `drop statistics ${ref}` },
      rename(`alter statistics ${ref} rename`, name),
      comment(`statistics ${ref}`),
    ]);
  }

  /** A publication of schemas cannot have column lists, so it gets a row filter instead. */
  #publication(): void {
    const table = this.#dice.pick(this.#tables);
    const name = this.#name('publication');
    const target = `publication ${name}`;
    const rest = this.#dice.pick([
      '(id, amount)',
      `where (${this.#dice.pick(table.integers)} > 0), tables in schema ${this.#dice.pick(this.#schemas)}`,
    ]);
    const ddl = `create ${target} for table ${table.ref} ${rest} with (publish_via_partition_root);
      alter ${target} owner to ${this.#dice.pick(this.#roles)}`;
    const probe = `select schemaname, tablename, rowfilter from pg_publication_tables where pubname = '${name}'`;
    this.#add(name, ddl, probe, [
      { sql: `drop ${target}` },
      rename(`alter ${target} rename`, name),
      comment(target),
    ]);
  }

  #view(keyword: 'view' | 'materialized view'): void {
    const named = this.#named(keyword === 'view' ? 'view' : 'matview');
    const { ref } = named;
    const from = this.#dice.pick(this.#relations);
    const amount = this.#expression(ANYTHING, `r.${this.#dice.pick(from.integers)}`);
    const columns = ['id', `${amount} as amount`, ...from.others].join(', ');
    this.#addOwned(keyword, named, {
      ddl: `create ${keyword} ${ref} as select ${columns} from ${from.ref} r`,
      probe: `${keyword === 'view' ? '' : `refresh ${keyword} ${ref}; `}select * from ${ref}`,
      extra: [rename(`alter ${keyword} ${ref} rename column amount`, 'amount')],
    });
    this.#addRelation({ ref, integers: ['id', 'amount'], others: [...from.others] });
  }

  #groupedView(): void {
    const named = this.#named('grouped');
    const query = `select id, amount, count(*) from ${this.#plainTable().ref} group by id`;
    this.#addOwned('view', named, {
      ddl: `create view ${named.ref} as ${query}`,
      probe: `select * from ${named.ref}`,
    });
    this.#addRelation({ ref: named.ref, integers: ['id', 'amount'], others: [] });
  }

  #sequence(): void {
    const name = this.#name('sequence');
    const table = this.#dice.pick(this.#tables).ref;
    const ref = table.replace(/\..*/, `.${name}`);
    const isGiven = this.objects.some(({ ddl }) => ddl.includes(`alter table ${table} owner`));
    const owner = !isGiven && this.#dice.chance(0.6) ? ` owned by ${table}.amount` : '';
    const term = `(nextval('${ref}') * 0)::int`;
    const ddl = `create sequence ${ref}${owner}`;
    this.#addOwned('sequence', { name, ref }, { ddl, probe: `select ${term}` });
    this.#terms.push({ level: NO_SUBQUERY, of: () => term });
  }

  #addType(ref: string, value: string): void {
    this.#types.push({ sql: ref, value }, { sql: `${ref}[]`, value: `array[${value}]` });
  }

  #enum(): void {
    const named = this.#named('enum');
    const { ref } = named;
    this.#addOwned('type', named, {
      ddl: `create type ${ref} as enum ('low', 'high')`,
      probe: `select enum_range(null::${ref})`,
      extra: [{ sql: `alter type ${ref} rename value 'low' to 'least'` }],
    });
    this.#addType(ref, `'low'::${ref}`);
    this.#terms.push({ level: IMMUTABLE, of: () => `('low'::${ref} < 'high')::int` });
  }

  #domain(): void {
    const named = this.#named('domain');
    const { name, ref } = named;
    const check = `constraint ${name}_check check (${this.#expression(IMMUTABLE, 'value')} >= 0)`;
    this.#addOwned('domain', named, {
      ddl: `create domain ${ref} as int default ${this.#expression(NO_SUBQUERY, '1')} ${check}`,
      probe: `select 1::${ref}`,
      extra: [
        { sql: `alter domain ${ref} drop constraint ${name}_check` },
        rename(`alter domain ${ref} rename constraint ${name}_check`, `${name}_check`),
      ],
    });
    this.#addType(ref, `1::${ref}`);
    this.#terms.push({ level: NO_SUBQUERY, of: (x) => `(${x})::${ref}::int` });
    const wrapper = this.#named('domain');
    const { sql, value } = this.#dice.pick(this.#types);
    this.#addOwned('domain', wrapper, {
      ddl: `create domain ${wrapper.ref} as ${sql}`,
      probe: `select (${value})::${wrapper.ref}`,
    });
  }

  #composite(): void {
    const named = this.#named('composite');
    const { ref } = named;
    const { sql } = this.#dice.pick(this.#types);
    const alter = `alter type ${ref}`;
    this.#addOwned('type', named, {
      ddl: `create type ${ref} as (head int, tail ${sql})`,
      probe: `select jsonb_populate_record(null::${ref}, '{"head": 1}')`,
      extra: [
        ...drops(`${alter} drop attribute head`),
        { sql: `${alter} rename attribute head to head_new cascade` },
        { sql: `${alter} alter attribute head type bigint cascade` },
      ],
    });
    this.#addType(ref, `'(1,)'::${ref}`);
    this.#terms.push({ level: NO_SUBQUERY, of: (x) => `(row(${x}, null::${sql})::${ref}).head` });
    const typed = this.#named('typed');
    this.#addOwned('table', typed, {
      ddl: `create table ${typed.ref} of ${ref}`,
      probe: insertInto(typed.ref),
    });
  }

  #range(): void {
    const named = this.#named('range');
    const { ref } = named;
    this.#addOwned('type', named, {
      ddl: `create type ${ref} as range (subtype = int4)`,
      probe: `select '[1,5)'::${ref}`,
    });
    this.#addType(ref, `'[1,5)'::${ref}`);
    this.#terms.push({ level: IMMUTABLE, of: () => `lower(${ref}(1, 5))` });
  }

  #collation(): void {
    const named = this.#named('collation');
    const term = `('a' < 'B' collate ${named.ref})::int`;
    this.#addOwned('collation', named, {
      ddl: `create collation ${named.ref} (provider = icu, locale = 'de')`,
      probe: `select ${term}`,
    });
    this.#terms.push({ level: ANYTHING, of: () => term });
    const table = this.#dice.pick(this.#tables);
    const name = this.#name('column');
    const ddl = `alter table ${table.ref} add column ${name} text collate ${named.ref}`;
    this.#add(name, ddl, insertInto(table.ref), this.#columnOperations(table.ref, name, 'text'));
    table.others.push(name);
  }

  #textSearch(): void {
    const dictionary = this.#named('dictionary');
    this.#addOwned('text search dictionary', dictionary, {
      ddl: `create text search dictionary ${dictionary.ref} (template = simple)`,
      probe: `select ts_lexize('${dictionary.ref}', 'Cats')`,
    });
    const named = this.#named('configuration');
    const target = `text search configuration ${named.ref}`;
    const vector = `to_tsvector('${named.ref}', 'the cats')`;
    this.#addOwned('text search configuration', named, {
      ddl: `create ${target} (copy = english);
alter ${target} alter mapping for asciiword with ${dictionary.ref}`,
      probe: `select ${vector}`,
    });
    this.#terms.push({ level: ANYTHING, of: () => `length(${vector})` });
  }

  #extension(): void {
    const name = this.#name('extension');
    const value = `'a=>1'::hstore`;
    // The comments give the extension a generated name, so that its users can be found like those of other objects.
    const tag = `/* ${name} */`;
    this.#add(name, `create extension hstore ${tag}`, undefined, drops('drop extension hstore'));
    this.#types.push({ sql: `hstore ${tag}`, value: `${value} ${tag}` });
    this.#terms.push({ level: IMMUTABLE, of: () => `exist(${value}, 'a')::int ${tag}` });
  }

  #function(form: 'string' | 'atomic' | 'return'): void {
    const named = this.#named('function');
    const { ref } = named;
    const isImmutable = this.#dice.chance(form === 'atomic' ? 0.2 : 0.6);
    const result = isImmutable
      ? this.#expression(IMMUTABLE, 'x')
      : `${this.#expression(ANYTHING, 'x')} + ${this.#subquery(this.#dice.pick(this.#relations))}`;
    const fallback = this.#dice.chance(0.4) ? ` default ${this.#expression(NO_SUBQUERY, '1')}` : '';
    const bodies = {
      string: this.#dice.pick([
        `language sql as $$ select ${result} $$`,
        `language plpgsql as $$ begin return ${result}; end $$`,
      ]),
      atomic: `begin atomic select ${result}; end`,
      return: `return ${result}`,
    };
    const head = `${ref}(x int${fallback}) returns int${isImmutable ? ' immutable' : ''}`;
    this.#addOwned('function', named, {
      ddl: `create function ${head} ${bodies[form]}`,
      probe: `select ${ref}(${fallback === '' ? '1' : ''})`,
      signature: '(int)',
    });
    // Unlike PostgreSQL, Quorate makes an index depend on the objects that a string body of its function names.
    const fitsIndex = isImmutable && (form !== 'string' || namesIn(result).length === 0);
    this.#terms.push({ level: fitsIndex ? IMMUTABLE : NO_SUBQUERY, of: (x) => `${ref}(${x})` });
  }

  /** Adds a function with a user-defined type as its argument, and a relation's row type as its result. */
  #typedFunction(): void {
    const named = this.#named('function');
    const { sql, value } = this.#dice.pick(this.#types);
    const from = this.#dice.pick(this.#relations).ref;
    const call = `${named.ref}(${value})`;
    this.#addOwned('function', named, {
      ddl: `create function ${named.ref}(${sql}) returns setof ${from} language sql as 'select * from ${from}'`,
      probe: `select count(*) from ${call}`,
      signature: `(${sql})`,
    });
    this.#terms.push({ level: ANYTHING, of: () => `(select count(f.amount)::int from ${call} f)` });
  }

  #procedure(): void {
    const named = this.#named('procedure');
    const table = this.#dice.pick(this.#tables).ref;
    const value = this.#expression(ANYTHING, 'x');
    const statement = this.#dice.pick([
      `insert into ${table} (amount) values (${value})`,
      `update ${table} set amount = ${value}`,
    ]);
    const body = this.#dice.chance(0.7)
      ? `begin atomic ${statement}; end`
      : `as $$ ${statement} $$`;
    this.#addOwned('procedure', named, {
      ddl: `create procedure ${named.ref}(x int) language sql ${body}`,
      probe: `call ${named.ref}(1)`,
      signature: '(int)',
    });
  }

  /** Adds the function that implements an aggregate, operator or cast, and returns its qualified name. */
  #supportFunction(signature: string, argument: string): string {
    const named = this.#named('support');
    const result = this.#expression(IMMUTABLE, argument);
    const ddl = `create function ${named.ref}${signature} returns int immutable return ${result}`;
    this.#addOwned('function', named, { ddl, signature });
    return named.ref;
  }

  #aggregate(): void {
    const step = this.#supportFunction('(int, int)', '$1 + $2');
    const named = this.#named('aggregate');
    const term = `(select ${named.ref}(n) from generate_series(1, 2) n)`;
    this.#addOwned('aggregate', named, {
      ddl: `create aggregate ${named.ref}(int) (sfunc = ${step}, stype = int, initcond = 0)`,
      probe: `select ${term}`,
      signature: '(int)',
    });
    this.#terms.push({ level: ANYTHING, of: () => term });
  }

  #operator(): void {
    const implementation = this.#supportFunction('(int, int)', '$1 + $2');
    const name = '@#@';
    // Quorate cannot call an operator by a qualified name.
    const ref = `public.${name}`;
    const of = (x: string): string => `((${x}) ${name} 1)`;
    const ddl = `create operator ${ref} (leftarg = int, rightarg = int, function = ${implementation})`;
    const probe = `select ${of('1')}`;
    this.#addOwned('operator', { name, ref }, { ddl, probe, signature: ' (int, int)' });
    this.#terms.push({ level: NO_SUBQUERY, of });
  }

  #cast(): void {
    const source = this.#named('enum');
    this.#addOwned('type', source, { ddl: `create type ${source.ref} as enum ('one')` });
    const implementation = this.#supportFunction(`(${source.ref})`, '1');
    const name = this.#name('cast');
    const target = `cast (${source.ref} as int)`;
    const term = `'one'::${source.ref}::int /* ${name} */`;
    const ddl = `create ${target} with function ${implementation}(${source.ref}) /* ${name} */`;
    this.#add(name, ddl, `select ${term}`, [...drops(`drop ${target}`), comment(target)]);
    // Quorate does not apply user-defined casts in checks.
    this.#terms.push({ level: ANYTHING, of: () => term });
  }

  #addToTable(keyword: string, name: string, table: string, definition: string): void {
    const target = `${keyword} ${name} on ${table}`;
    this.#add(name, `create ${keyword} ${name} ${definition}`, insertInto(table), [
      { sql: `drop ${target}` },
      rename(`alter ${target} rename`, name),
      comment(target),
    ]);
  }

  #trigger(): void {
    const handler = this.#named('handler');
    const body = `begin raise notice 'fired %', tg_name; return new; end`;
    this.#addOwned('function', handler, {
      ddl: `create function ${handler.ref}() returns trigger language plpgsql as $$ ${body} $$`,
      signature: '()',
    });
    const { ref, integers } = this.#dice.pick(this.#tables);
    const events = this.#dice.pick(['insert', 'insert or update of amount']);
    const condition = this.#expression(NO_SUBQUERY, `new.${this.#dice.pick(integers)}`);
    const action = `when (${condition} >= 0) execute function ${handler.ref}()`;
    const definition = `after ${events} on ${ref} for each row ${action}`;
    this.#addToTable('trigger', this.#name('trigger'), ref, definition);
  }

  #policy(): void {
    const { ref, integers } = this.#dice.pick(this.#tables);
    const role = this.#dice.pick(['public', ...this.#roles]);
    const condition = this.#expression(ANYTHING, this.#dice.pick(integers));
    const definition = `on ${ref} to ${role} using (${condition} >= 0)`;
    this.#addToTable('policy', this.#name('policy'), ref, definition);
  }
}

/** Returns the objects in creation order. */
export function generateGraph(seed: number): readonly GraphObject[] {
  return new Graph(new Dice(seededRandom(seed))).objects;
}
