/**
 * Generates stories about pgvector's types, and about searches in small indexed tables. Distances are rounded, because
 * the order of additions differs between processors.
 */
import type { Grammar } from '../grammar/grammar.ts';
import type { Dice, Story } from './story.ts';

// prettier-ignore
const GRAMMAR: Grammar = {
  n: ['0', '1', '2', '3', '-1', '-2', '0.5', '7', '-0.25'],
  odd: ['#n', '#n', '#n', '#n', '#n', '#n', '-0', ' +1.e2 ', '.1', '1.23456789', '1e-46', '6e-8', '2049', '65519', '65520', '3e38', '4e38', 'NaN', '-Infinity', '', '1e', '1 2'],
  i: ['1', '2', '3', '0', '-1', '4', '2147483647'],
  dense: ['vector', 'halfvec'],
  type: ['vector', 'halfvec', 'sparsevec'],
  three: ["'[#n,#n,#n]'"],
  text: ['#three', "'[#odd,#odd,#odd]'", "' [#odd] '", "'[#odd,#odd]'", "'[#n'", "'[#n]x'", "'#n'"],
  sparse: ["'{#i:#odd,#i:#odd}/3'", "' { 2 : #odd } / #i'", "'{}/#i'", "'{3:#n,1:#n}/4'", "'{1:#n}'", "'{1}/2'"],
  d: ['#three::#dense', "'[#odd,#odd,#odd]'::#dense", "'[#n,#n]'::#dense"],
  tame: ['#three::vector::#type', '#three::vector::#type', "'[#n,#n]'::vector::#type"],
  array: ["'{#n,#odd}'::#number[]", "'{{1}}'::int[]", "'{1,NULL}'::real[]", "'{}'::real[]", 'array[#n,#n]'],
  number: ['int', 'real', 'float8', 'numeric'],
  distance: ['<->', '<#>', '<=>', '<+>'],
  named: ['l2_distance', 'inner_product', 'cosine_distance', 'l1_distance'],
  sign: ['+', '-', '*', '||'],
  compare: ['<', '=', '>=', '<>'],
  bits: ["B'101'", "B'000'", "'110'", "B'1100110011'", "B'0100111011'", 'binary_quantize(#d)'],
  value: [
    '#text::#dense', '#text::#dense(#i)', '#sparse::sparsevec', '#sparse::sparsevec::#type(3)', '#d::#type', '#d::real[]',
    '#array::#type', '#array::#type(2)', '#d #sign #d', '#d #sign #text', '#tame #compare #tame', 'array[#d]',
    'round((#tame #distance #tame)::numeric, 4)', 'round(#named(#tame, #tame)::numeric, 4)', 'vector_dims(#d)',
    'vector_norm(#d)', 'l2_norm(#tame)', 'l2_normalize(#tame)', 'subvector(#d, #i, #i)', '#bits <~> #bits',
    'jaccard_distance(#bits, #bits)', 'to_json(#d)',
  ],
  filter: ['true', 'id > #i', 'id % 2 = 0', 'v <-> #three < 5'],
  statement: [
    'select #value', 'select #value', 'select #value', 'select #value', 'select #value', 'select #value',
    'insert into t (v) values (#three), (#three), (null)', 'insert into t (v) values (#three), (#three)',
    'update t set v = #three where #filter', 'delete from t where id = #i', 'insert into t values (-1, #array)',
    'select sum(v), avg(v), count(distinct v) from t where #filter',
    'select id from t order by v::#type, id',
    'select id from t where #filter order by v #exact #three, id limit #i',
    'create index on t using #method (v #dense_ops) #options',
    'alter table t alter v type #dense(3)',
  ],
  exact: ['<->', '<#>', '<+>'],
  method: ['hnsw', 'hnsw', 'ivfflat'],
  dense_ops: ['vector_l2_ops', 'vector_ip_ops', 'vector_l1_ops', 'halfvec_l2_ops', 'halfvec_ip_ops', '', 'desc', ', v'],
  options: ['', '', '', 'with (m = #i)', 'with (lists = #i)', 'where id > 1'],
};

export function vectorStory(dice: Dice): Story {
  const expand = (template: string): string => dice.expand(GRAMMAR, template);
  return {
    // The high cost keeps PostgreSQL from using its index, which may miss rows.
    setup: [
      'create extension vector',
      'set random_page_cost = 1e9',
      expand('create table t (id serial primary key, v #dense(3))'),
    ],
    statements: dice.several(20, 40, () => expand('#statement')),
    contents: ['select * from t order by id'],
  };
}
