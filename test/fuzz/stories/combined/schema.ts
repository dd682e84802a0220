/**
 * Random schemas for the combined stories. The tables `t0`, `t1` and `t2` have the same columns:
 * - `id` is the primary key, and `k` may refer to an earlier table.
 * - `g` and `n` are small numbers, and `u` may have a unique or exclusion constraint.
 * - `a` and `b` have two of the large types. Some of their values are large.
 * - `d` and `e` may be generated from them. `e` may instead refer to a large key of the table `names`.
 *
 * Triggers read only the rows that they are given, so no result depends on the order in which rows are visited.
 */
import type { Grammar } from '../../grammar/grammar.ts';
import type { Dice } from '../story.ts';
import type { LargeColumns } from './expressions.ts';
import { COLUMNS, ID_MAX, REJECTED_KEY, TABLES, forBoth, times } from './expressions.ts';
import { LARGE_BYTES, changed, comparable, sizeOf } from './large-types.ts';

/** The role to which policies apply. */
export const ROLE = 'story_user';

/** The larger tables exceed one, two and four pages of a scan. */
const ROW_COUNTS = [100, 100, 1200, 2500, 2500, 4500];
/** Such a value stays in a row that has no other. */
const MEDIUM_BYTES = 900;

/** PostgreSQL has no SPLIT AT. */
const SPLIT =
  "do $$ begin execute 'alter table #own split at values (5), (1500)'; exception when syntax_error then null; end $$";

/** The ways to define a function whose result is the expression `BODY`. Only the first two can be inlined. */
const SCALAR_FORMS = [
  'language sql as $$ select BODY $$',
  'language sql return BODY',
  'language sql security definer as $$ select BODY $$',
  'language plpgsql as $$ begin return BODY; end $$',
];
const SET_FORMS = [
  ...times(3, 'language sql as $$ BODY $$'),
  'language sql begin atomic BODY; end',
  'language sql set search_path = f as $$ BODY $$',
  'language plpgsql as $$ begin return query BODY; end $$',
];

export function setFunction(dice: Dice, head: string, query: string): string {
  return `create function ${head} stable ${dice.pick(SET_FORMS).replace('BODY', () => query)}`;
}

function scalarFunction(dice: Dice, head: string, body: string): string {
  return `create function ${head} ${dice.pick(SCALAR_FORMS).replace('BODY', () => body)}`;
}

/** The rules for the optional parts of the table `#own`. */
export function schemaGrammar(types: LargeColumns): Grammar {
  return {
    action: ['no action', ...times(3, 'cascade'), ...times(3, 'set null'), 'set default'],
    timing: ['', '', 'deferrable', 'deferrable initially deferred'],
    size: forBoth(types, (c, type) => [sizeOf(type, c), `weigh_${c}(${c})`]),
    check: [
      'n < 60',
      '#size >= 0',
      'k is not null or g <> 1 or #size < 20',
      'k + #size <> 0',
      ...forBoth(types, (c, type) => [
        `${comparable(type, c)} <> ${comparable(type, `${c}_of(${REJECTED_KEY})`)}`,
      ]),
    ],
    partial: [
      '',
      '',
      'where #size > 20',
      'where k is not null and #size >= 0',
      'where b is not null',
      'where g = 1',
    ],
    index: [
      '(g, n) #partial',
      '(k) #partial',
      '((#size)) #partial',
      '(k, (#size)) #partial',
      '((k + #size))',
      '(d)',
      ...forBoth(types, (c, { isKey, hasGin }) => [
        ...(hasGin ? [`using gin (${c})`] : []),
        ...(isKey ? [`(${c})`, `(k) include (${c})`, `using hash (${c})`] : []),
      ]),
    ],
    addition: [
      ...times(4, 'alter table #own add check (#check)'),
      ...times(3, 'create index on #own #index'),
      'create unique index on #own (id, (#size)) #partial',
      'alter table #own alter a set not null',
    ],
    /** A constraint on more than `u` is deferrable, because two rows of one statement may swap their keys. */
    exclusive: [
      'unique (u)',
      'unique (k, u) deferrable',
      "exclude using gist (int4range(u, u, '[]') with &&) where (u is not null)",
      'exclude (k with =, u with =) where (#size >= 0) #deferrable',
      'exclude ((#size) with =, u with =) #deferrable',
    ],
    deferrable: ['deferrable', 'deferrable initially deferred'],
    event: [
      'insert',
      'update',
      'update',
      'update of k',
      'update of a',
      'delete',
      'insert or update or delete',
    ],
    edit: [
      '',
      'new.n := new.n + 1;',
      'new.n := #size_new % 50;',
      `new.a := ${changed(types.a, 'new.a')};`,
      "if tg_op = 'UPDATE' then new.b := old.b; end if;",
      'if new.id % 7 = 0 then return null; end if;',
    ],
    size_new: forBoth(types, (c, type) => [sizeOf(type, `new.${c}`)]),
    logged: [
      'old.id, new.id, new.k',
      'old.id, md5(old.a::text), md5(new.b::text)',
      'md5(old::text), md5(new::text)',
      'new.id, #size_new',
    ],
    when: [
      '#size_new > 20',
      'old.k is distinct from new.k',
      ...forBoth(types, (c, type) => [
        `${comparable(type, `old.${c}`)} #equality ${comparable(type, `new.${c}`)}`,
      ]),
    ],
    /** A policy reads its own table through a view or a function, which avoids infinite recursion. */
    permitted: [
      'true',
      'g is distinct from 3',
      'coalesce(#size, 0) % 10 <> 9',
      'exists (select from #{own}_all s where s.id = #own.id - 1 and s.n < 48)',
      'not exists (select from #{own}_all s where s.id = #own.id - 1 and s.n = #own.n)',
      'n <= (select max(n) from #{own}_all)',
      'coalesce(n_in_#own(id - 1), 0) < 48',
    ],
    command: ['update', 'all'],
    policy: [
      'for select using (#permitted)',
      'for insert with check (#permitted)',
      'for #command using (#permitted)',
      'for #command using (true) with check (#permitted)',
      'for delete using (#permitted)',
    ],
    viewOptions: [
      '',
      '',
      'with (security_barrier)',
      'with (security_invoker)',
      'with (check_option = cascaded)',
    ],
  };
}

export class Schema {
  readonly #dice: Dice;
  readonly #types: LargeColumns;
  readonly #expand: (table: string, template: string) => string;

  constructor(
    dice: Dice,
    types: LargeColumns,
    expand: (table: string, template: string) => string,
  ) {
    this.#dice = dice;
    this.#types = types;
    this.#expand = expand;
  }

  statements(): string[] {
    const dice = this.#dice;
    const { a } = this.#types;
    const counts = [ID_MAX, dice.pick(ROW_COUNTS), dice.pick([ID_MAX, ID_MAX, 300])];
    const partitioned = TABLES.filter(() => dice.chance(0.2));
    return [
      `do $$ begin create role ${ROLE}; exception when duplicate_object then null; end $$`,
      // Numbers with thousands of digits take seconds to hash and to spill.
      `set jit = off; set statement_timeout = '2min'`,
      ...this.#typesAndFunctions(),
      'create table log (what text)',
      `create table names (id int primary key, v ${a.name} ${a.isKey ? 'unique' : ''}); ` +
        `insert into names select i, a_of(i) from generate_series(1, ${ID_MAX}) i`,
      ...TABLES.flatMap((table, i) =>
        this.#table(table, counts[i] ?? 0, partitioned.includes(table)),
      ),
      ...TABLES.flatMap((table) => this.#readers(table)),
      ...TABLES.flatMap((table, i) =>
        [
          ...(i > 0 && dice.chance(0.85) ? [this.#foreignKey(table, TABLES.slice(0, i))] : []),
          ...(!partitioned.includes(table) && dice.chance(0.4)
            ? ['alter table #own add #exclusive']
            : []),
          ...dice.several(0, 3, () => '#addition'),
          ...dice.several(0, dice.pick([0, 2]), (n) => this.#trigger(`${table}_${n}`)),
          ...(dice.chance(0.35) ? this.#policies() : []),
          ...(!partitioned.includes(table) && dice.chance(0.15) ? [SPLIT] : []),
          ...(dice.chance(0.7) ? ['analyze #own'] : []),
        ].map((template) => this.#expand(table, template)),
      ),
      `grant all on schema f to ${ROLE}; grant all on all tables in schema f to ${ROLE}`,
    ];
  }

  #typesAndFunctions(): string[] {
    const dice = this.#dice;
    const creations = Object.values(this.#types).flatMap(({ create }) => create ?? []);
    return [
      ...new Set(creations),
      'create domain small as int check (value < 70)',
      scalarFunction(
        dice,
        `mix(i int, j int) returns int immutable ${dice.pick(['', 'strict'])}`,
        '(coalesce(i, 1) * 3 + j + j) % 50',
      ),
      ...forBoth(this.#types, (c, type) => {
        const isLarge = `k % ${dice.pick([9, 60, 400])} = 0 or k <= ${ID_MAX} and k % ${dice.int(2, 3)} = 0`;
        const bytes = `case when ${isLarge} then ${LARGE_BYTES} when k % 50 = 5 then ${MEDIUM_BYTES} else 2 end`;
        return [
          `create function ${c}_of(k int) returns ${type.name} immutable strict language plpgsql as $f$ declare n int := ${bytes}; begin return (${type.make})::${type.name}; end $f$`,
          scalarFunction(
            dice,
            `weigh_${c}(v ${type.name}) returns int immutable`,
            sizeOf(type, 'v'),
          ),
          scalarFunction(
            dice,
            `either_${c}(is_first bool, v ${type.name}, w ${type.name}) returns ${type.name} ${dice.pick(['immutable', 'volatile'])}`,
            '(case when is_first then v else w end)',
          ),
          `create domain checked_${c} as ${type.name} check (value::text <> ${c}_of(${REJECTED_KEY})::text)`,
        ];
      }),
    ];
  }

  #table(table: string, rowCount: number, isPartitioned: boolean): string[] {
    const dice = this.#dice;
    const { a, b } = this.#types;
    const columns = [
      'id int primary key',
      `k int ${dice.pick(['default 1', 'default 1', '', 'not null default 2'])}`,
      `g int, n ${dice.pick(['int', 'small'])}`,
      ...forBoth(this.#types, (c, { name }) => [
        `${c} ${dice.chance(0.25) ? `checked_${c}` : name}`,
      ]),
      'u int',
      `d int ${dice.pick(['', 'generated always as (#size + k) stored', 'generated always as (k + g) virtual'])}`,
      dice.pick([
        'e int',
        'e int',
        `e ${a.name} generated always as (${changed(a, 'a')}) stored`,
        `e ${b.name} generated always as (case when k > 1 then b end) stored`,
        ...(a.isKey && rowCount <= 300
          ? times(
              3,
              `e ${a.name} default a_of(6) references names (v) on delete #action on update #action`,
            )
          : []),
      ]),
    ];
    const bounds = dice.pick([
      ['range', 'for values from (minvalue) to (10)', 'for values from (10) to (2000)', 'default'],
      ['hash', ...[0, 1].map((n) => `for values with (modulus 2, remainder ${n})`)],
    ]);
    const partitions = bounds
      .slice(1)
      .map((bound, i) => `; create table #{own}_p${i} partition of #own ${bound}`);
    const step = rowCount > ID_MAX ? 1 : dice.pick([1, 3, 60]);
    return [
      `create table #own (${columns.join(', ')})${isPartitioned ? ` partition by ${bounds[0] ?? ''} (id)${partitions.join('')}` : ''}`,
      `insert into #own (${COLUMNS}, u) select i, 1 + i * 7 % ${ID_MAX}, nullif(i % 5, 4), i * 11 % 50, a_of(i * ${step}), ` +
        `case when i % 11 <> 0 then b_of(i) end, i from generate_series(1, ${rowCount}) i`,
    ].map((template) => this.#expand(table, template));
  }

  /** Returns the views and functions that read a table. */
  #readers(table: string): string[] {
    const dice = this.#dice;
    const { a, b } = this.#types;
    const lookup = (column: string, type: string): string =>
      scalarFunction(
        dice,
        `${column}_in_${table}(wanted int) returns ${type} stable`,
        `(select s.${column} from ${table}_all s where s.id = wanted)`,
      );
    const condition = dice.pick([
      '#plainTest_x',
      '#plainTest_x',
      'exists (select from #own s where s.id = x.id - 1 and #plainTest_s)',
    ]);
    return [
      `create view ${table}_all as select ${COLUMNS}, u from ${table}`,
      this.#expand(
        table,
        `create view #{own}_some #viewOptions as select ${COLUMNS}, u from #own x where ${condition}`,
      ),
      lookup('n', 'int'),
      lookup('a', a.name),
      lookup('b', b.name),
      setFunction(
        dice,
        `rows_of_${table}(i int, j int) returns table (id int, k int, g int, n int, a ${a.name}, b ${b.name})`,
        `select s.id, s.k, j, s.n::int, s.a::${a.name}, s.b::${b.name} from ${table} s where s.g in (i, j)`,
      ),
    ];
  }

  #foreignKey(table: string, parents: readonly string[]): string {
    const index = this.#dice.chance(0.5) ? `create index on ${table} (k); ` : '';
    return `${index}alter table ${table} add foreign key (k) references ${this.#dice.pick(parents)} on delete #action on update #action #timing`;
  }

  #trigger(name: string): string {
    const log = `insert into log select concat_ws(' ', tg_name, tg_op, #logged)`;
    const result = "if tg_op = 'DELETE' then return old; end if; #edit return new;";
    const [when, body] = this.#dice.pick([
      ['before #event on #own for each row', result],
      ['before update on #own for each row when (#when)', result],
      ['after #event on #own for each row', `${log}; return null;`],
      ['after update on #own for each row when (#when)', `${log}; return null;`],
      [
        'after update on #own referencing new table as changed',
        'insert into log select md5(r::text) from changed r; return null;',
      ],
      [
        'after delete on #own referencing old table as changed',
        'insert into log select md5(r.a::text) from changed r; return null;',
      ],
    ] as const);
    return `create function ${name}() returns trigger language plpgsql as $$ begin ${body} end $$; create trigger ${name} ${when} execute function ${name}()`;
  }

  #policies(): string[] {
    return [
      'alter table #own enable row level security; create policy everything on #own using (true)',
      ...this.#dice.several(1, 2, (i) => `create policy p${i} on #own as restrictive #policy`),
    ];
  }
}
