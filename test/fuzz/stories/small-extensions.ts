/** Stories for ltree, intarray, cube, earthdistance and fuzzystrmatch: their functions, and searches of their indexes. */
import type { Grammar } from '../grammar/grammar.ts';
import type { StoryGenerator } from './story.ts';

const words = (text: string): string[] => text.split(' ');

// prettier-ignore
const GRAMMAR: Grammar = {
  n: words('0 1 1 2 2 3 4 -1 -2 -5 17'),
  label: words('a a a b b ab A a_b b_a a-b 1'),
  labels: ['#label', '#label.#label', '#label.#labels'],
  path: ["'#labels'::ltree", "'#labels'::ltree", "'#label.#labels'::ltree", "'#label'::ltree", "''::ltree"],
  paths: ['array[#path, #path]', 'array[#path, #path, #path]', "'{}'::ltree[]"],
  word: words('#label #label #label #label* #label@ #label% #label*@%'),
  count: words('{1} {0} {,2} {1,} {,} {1,2}'),
  item: words('#label #word * * *#count !#word #word|#word #word#count !#word|#word#count'),
  items: ['#item', '#item.*', '#item.#items', '#label.#items'],
  lquery: ["'#items'::lquery"],
  search: ['#word', '#word', '#word', '!#search', '#word & #search', '#search|#word', '(#search | #word)&#word'],
  pathTest: ['<@ #path', '@> #path', '~ #lquery', '? array[#lquery, #lquery]', "@ '#search'::ltxtquery"],
  ints: ['array[#n]', 'array[#n, #n]', 'array[#n, #n, #n, #n, #n]', "'{}'::int[]", "'[0:2]={#n,#n,#n}'::int[]"],
  condition: ['#n', '#n', '#n', '!#condition', '#n & #condition', '#condition|#n', '#n&(#condition | #n)'],
  x: words('#n #n #n 0.5 -2.25 1e6 1e-50 2.0000001'),
  box: ["'(#x,#x)'::cube", "'(#x,#x),(#x,#x)'::cube", 'cube(array[#x,#x], array[#x,#x])'],
  cube: ['#box', '#box', 'cube(#x)', 'cube(#x, #x)', 'cube(#box, #x)', 'cube(#box, #x, #x)'],
  overlap: words('&& @> <@ ='),
  order: words('< <= = <> >'),
  sound: words('a e i o u y a e b c d g h j k l m n p r s t w x z ch sch gh th cc ll mc gn cia ier witz'),
  name: ["'#sound#sound#sound'", "'#sound#sound#sound#sound#sound#sound'", "'#sound #sound#sound'"],
  place: ['ll_to_earth(#n * 5, #n * 10)'],
  select: [
    '#path #pathTest, #paths #pathTest, #path #order #path', "#lquery, '#search'::ltxtquery, #path || '#labels'",
    '#paths ?@> #path, #paths ?<@ #path, #paths ?~ #lquery, #path <@ #paths, #lquery ~ #path',
    'subpath(#path, #n)', 'subpath(#path, #n, #n)', 'subltree(#path, #n, #n)',
    'index(#path || #path, #path, #n), nlevel(#path), lca(#paths), lca(#path, #path)',
    '#ints + #n, #ints + #ints, #ints - #n, #ints - #ints, #ints | #n, #ints | #ints, #ints & #ints, #ints # #n',
    "sort(#ints, 'desc'), uniq(#ints), subarray(#ints, #n), subarray(#ints, #n, #n), '#condition'::query_int, # #ints",
    '#cube #overlap #cube, #box #order #box, #cube <-> #cube, #cube <#> #cube, #cube <=> #cube, cube_size(#cube)',
    'cube_union(#cube, #cube), cube_inter(#cube, #cube), cube_enlarge(#cube, #x, #n), cube_ur_coord(#cube, #n)',
    '#cube -> #n', '#cube ~> #n', 'cube_subset(#cube, array[#n, 1])',
    'earth_distance(#place, #place)::int, latitude(#place)::int, (point(#n, #n) <@> point(#n, #n))::numeric(9, 3)',
    'soundex(#name), difference(#name, #name), metaphone(#name, 5), dmetaphone(#name), dmetaphone_alt(#name)',
    'daitch_mokotoff(#name), levenshtein(#name, #name), levenshtein(#name, #name, 2, 3, 4)',
  ],
  // PostgreSQL's index on arrays of paths misses rows for a label that may occur zero times.
  where: [
    'p #pathTest', 'ps <@ #path', 'ps @> #path', "ps ~ '#label.*'",
    '#path @> p', "a @@ '#condition'", 'a #overlap #ints', 'c #overlap #cube',
  ],
  statement: [
    'select #select', 'select #select', 'select #select', 'select array_agg(id order by p, id) from t where #where',
    'select array_agg(id order by id) from t where #where',
    'update t set p = #path || p, a = a | #n, c = #cube where (#where) and (#where)',
  ],
};

export const smallExtensionStory: StoryGenerator = (dice) => ({
  setup: [
    ...words('ltree intarray earthdistance fuzzystrmatch').map(
      (name) => `create extension ${name} cascade`,
    ),
    'create table t (id serial primary key, p ltree, ps ltree[], a int[], c cube)',
    ...['gist (p)', 'gist (ps)', 'gin (a gin__int_ops)', 'gist (c)'].map(
      (how) => `create index on t using ${how}`,
    ),
    dice.expand(
      GRAMMAR,
      `insert into t values ${dice.several(20, 20, () => '(default, #path, #paths, #ints, #cube)').join()}`,
    ),
  ],
  statements: dice.several(100, 100, () => dice.expand(GRAMMAR, '#statement')),
  contents: ['select * from t order by id'],
});
