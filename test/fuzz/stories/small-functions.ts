/** Generates calls of the small functions of PostgreSQL 16 to 18, with the newer literals and infinite intervals. */
import type { Grammar } from '../grammar/grammar.ts';
import type { Dice, Story } from './story.ts';

const choices = (list: string): string[] => list.split('|');

const GRAMMAR: Grammar = {
  number: choices(
    '#prefix#digits|-#prefix#digits|#prefix#digits#digits|1#digits.#digits|1#digits.0e-0_1',
  ),
  prefix: choices('0x|0X|0o|0b|1|0'),
  digits: choices('|1|0|_1|10_01|7|9|_|__1|fF|7fff_ffff|8000|11111111111111111'),
  integer: choices('int2|int4|int8'),
  type: choices(
    '#integer|numeric(3,1)|varchar(2)|bool|date|interval|uuid|jsonb|json|int[]|int4range|inet|varbit|bytea|float4|tsquery|jsonpath|point|regclass|money|timetz',
  ),
  input: choices('|1|abc|100.5|{1,2}|[2,1)|2024-02-30|+infinity|1e99|(1,2)|10|a &'),
  int: choices('0|1|-1|255|-32768|2147483647|4294967296|null::int'),
  bytes: choices("''|'a'|'\\x8000'|'\\xffffffff'|'123456789'|null").map((text) => `${text}::bytea`),
  float: choices(
    '0|1|2|-1|0.5|-2.5|1e-30|1e-9|3.99|4|-4.5|26|171|172|-170.5|-300.25|1e30|inf|-inf|nan',
  ).map((text) => `'${text}'::float8`),
  factor: choices("0|2|-0.5|'inf'|'-inf'|'nan'"),
  special: choices('erf|erfc|gamma|lgamma'),
  span: choices('infinity|-infinity| + Infinity|0|1 day|1 mon -20 days|25 hours').map(
    (text) => `interval '${text}'`,
  ),
  instant: choices('+infinity|-infinity|2021-10-31 00:00+02|2024-01-31 12:00Z').map(
    (text) => `timestamptz '${text}'`,
  ),
  moment: choices("#instant|#instant::timestamp|#instant::date|time '12:00'|timetz '12:00+03'"),
  zone: choices("'Europe/Warsaw'|'EST'|'UTC+3'|'nowhere'"),
  offset: choices('EST|cest|MSK|+05|-03:30|+16|xyz|UTC|7'),
  unit: choices('week|day|hour|minute|month|year|century|epoch|dow'),
  sign: choices('+|-'),
  bool: choices('true|false'),
  roman: choices('|M|CM|d|XC|L|X|iv|V|II| '),
  array: choices(
    "'{}'::int[]|'[0:3]={3,NULL,1,2}'::int[]|'{{2,1},{1,NULL},{1,3}}'::int[]|'{b,a,c}'::text[]|'{NaN,1.5,-1}'::numeric[]|array[(2, 1), (1, 2)]|array['1'::json, '2']",
  ),
  value: [
    '#number',
    "'#number'::#integer",
    "' #number '::numeric",
    "pg_input_is_valid('#input', '#type')",
    "(pg_input_error_info('#input', '#type')).sql_error_code",
    "to_regtypemod('#type'), pg_basetype('#type')",
    'to_bin(#int), to_oct(#int), (#int)::#integer::bytea',
    'crc32(#bytes), crc32c(#bytes), reverse(#bytes), #bytes::#integer',
    "to_char(#special(#float), '9.999999999999EEEE')",
    '#span #sign #span, -#span, #span < #span, isfinite(#span)',
    '#span * #factor',
    '#span / #factor',
    '#moment #sign #span',
    '#instant - #instant, age(#instant, #instant)',
    'extract(#unit from #span)',
    "date_trunc('#unit', #span)",
    "justify_interval(#span), #span::interval year, to_char(#span, 'DD'), #span::time",
    'date_bin(#span, #instant, #instant)',
    '#moment at local, #instant at time zone #span',
    'date_add(#instant, #span), date_subtract(#instant, #span, #zone)',
    "generate_series('2021-10-30Z', '2021-11-02Z', #span, #zone)",
    'sum(x), avg(x), max(x), any_value(x) from (values (null), (#span), (#span)) v (x)',
    'count(*) over (order by x range between #span preceding and #span following) from (values (#instant), (#instant)) v (x)',
    'count(*) over (order by x range #span preceding) from (values (#span), (#span)) v (x)',
    'min(x), max((x, 1)) from (values (#bytes), (#bytes)) v (x)',
    "to_timestamp('2012-06-01 10 #offset', 'YYYY-MM-DD HH24 TZ')",
    "to_timestamp('#offset 2012', 'OF YYYY')",
    "to_number('#roman#roman#roman', 'RN')",
    'array_sort(#array), array_reverse(#array)',
    'array_sort(#array, #bool), array_sort(#array, #bool, nulls_first => #bool)',
    'array_dims(array_sample(#array, #int)), array_dims(array_shuffle(#array))',
    'setseed(0.25), random(#int, #int), random(-1.5, 20.25)',
    `xmltext('<"#input">'), casefold('AB#input'), unicode_assigned('#input')`,
    "regexp_replace('#input', pattern => '.', flags => 'g', replacement => 'x'), regexp_substr('#input', '.', start => 2)",
  ],
};

export function smallFunctionsStory(dice: Dice): Story {
  const statements = dice.several(30, 30, () => dice.expand(GRAMMAR, 'select #value'));
  return { setup: [], statements, contents: [] };
}
