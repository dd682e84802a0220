/** Generates stories that read and write large objects through descriptors, around page bounds and savepoints. */
import type { Grammar } from '../grammar/grammar.ts';
import type { Dice, Story } from './story.ts';

const GRAMMAR: Grammar = {
  oid: ['1', '1', '2', '3'],
  fd: ['0', '0', '0', '1', '1', '2'],
  n: ['0', '1', '7', '100', '2047', '2048', '2049', '4096', '5000', '9000', '-1', '-2048'],
  bytes: ["left(repeat('abcdefg', 1500), #n)::bytea", "'xyz'"],
  mode: ['131072', '262144', '393216'],
  whence: ['0', '0', '1', '1', '2', '2', '3'],
  call: [
    'lo_from_bytea(#oid, #bytes)',
    'lo_put(#oid, #n, #bytes)',
    'md5(lo_get(#oid, #n, #n))',
    'lo_open(#oid, #mode)',
    'md5(loread(#fd, #n))',
    'lowrite(#fd, #bytes)',
    'lowrite(#fd, #bytes), lo_tell(#fd)',
    'lo_lseek(#fd, #n, #whence)',
    'lo_truncate(#fd, #n)',
    '#end',
  ],
  end: ['lo_unlink(#oid)', 'lo_close(#fd)', 'lo_tell64(#fd)'],
  // The rollback follows every call, because the call may have failed.
  step: ['select #call; savepoint s', 'select #call; savepoint s', 'select #call'],
};
const REMOVE_ALL = 'do $$ begin perform lo_unlink(oid) from pg_largeobject_metadata; end $$';

export function largeObjectStory(dice: Dice): Story {
  const block = (): string[] => [
    'begin; savepoint s; select lo_open(1, 393216), lo_open(1, 262144); savepoint s',
    ...dice.several(10, 20, () => [dice.expand(GRAMMAR, '#step'), 'rollback to s']).flat(),
    'commit',
  ];
  return {
    setup: [REMOVE_ALL, dice.expand(GRAMMAR, 'select lo_from_bytea(1, #bytes), lo_create(2)')],
    statements: dice.several(1, 2, block).flat(),
    contents: ['select loid, pageno, md5(data) from pg_largeobject order by 1, 2', REMOVE_ALL],
  };
}
