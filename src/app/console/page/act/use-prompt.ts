/**
 * The state of the SQL prompt. The SQL tab and the Live tab show the same prompt, so a transaction continues in both.
 */
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { hidePasswords } from '../../../../../base/hide-passwords.ts';
import { messageOf } from '../net/requests.ts';
import type { Login } from '../net/sql-session.ts';
import { LoginRefusal } from '../net/sql-session.ts';
import type { Exchange } from './exchange-view.tsx';
import { PromptSessions } from './prompt-sessions.ts';
import type { InputState } from './sql-input.tsx';

const EXCHANGES_MAX = 20;
/** Well below the idle time after which a node closes a session. */
const KEEP_EVERY_MS = 60_000;

export interface Prompt {
  readonly sessions: PromptSessions;
  readonly exchanges: readonly Exchange[];
  /** Changed in place, so that typing does not render the whole page. */
  readonly input: InputState;
  /** The node that the user has chosen, if any. */
  readonly node: number | undefined;
  readonly setNode: (node: number) => void;
  readonly run: (node: number, sql: string) => Promise<Exchange['answer']>;
  /** True while a transaction is open or a statement is running. */
  readonly isBusy: boolean;
  /** Asks the user if the prompt is busy. `cause` is a sentence that says what would end its work. */
  readonly mayDiscard: (cause: string) => boolean;
}

export function usePrompt(login: Login): Prompt {
  const [node, setNode] = useState<number>();
  const [exchanges, setExchanges] = useState<readonly Exchange[]>([]);
  const [input] = useState((): InputState => ({ text: '', history: [], at: -1, draft: '' }));
  const sessions = useMemo(() => new PromptSessions(login), [login]);
  const count = useRef(0);
  useEffect(() => () => sessions.close(), [sessions]);
  const run: Prompt['run'] = async (at, sql) => {
    const asked = { id: count.current++, node: at, sql: hidePasswords(sql) };
    setExchanges((all) => [
      ...all.filter(({ id, answer }) => answer === undefined || id > asked.id - EXCHANGES_MAX),
      asked,
    ]);
    const answer = await sessions.query(at, sql).catch(reasonOf);
    setExchanges((all) => all.map((each) => (each === asked ? { ...asked, answer } : each)));
    return answer;
  };
  const isBusy =
    sessions.nodesInTransaction.length > 0 || exchanges.some(({ answer }) => answer === undefined);
  useLayoutEffect(() => {
    if (!isBusy) return undefined;
    const timer = setInterval(() => sessions.keepTransactions(), KEEP_EVERY_MS);
    const askToStay = (event: Event): void => event.preventDefault();
    addEventListener('beforeunload', askToStay);
    return () => {
      clearInterval(timer);
      removeEventListener('beforeunload', askToStay);
    };
  }, [sessions, isBusy]);
  const mayDiscard: Prompt['mayDiscard'] = (cause) =>
    !isBusy ||
    confirm(`${cause} This discards the open transaction or the running statement. Continue?`);
  return { sessions, exchanges, input, node, setNode, run, isBusy, mayDiscard };
}

function reasonOf(error: unknown): LoginRefusal | string {
  return error instanceof LoginRefusal ? error : messageOf(error);
}
