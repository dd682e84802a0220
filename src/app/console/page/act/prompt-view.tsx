/** The SQL prompt: a transcript of queries and responses, with the input field below it. */
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { About } from '../../api.ts';
import { messageOf } from '../net/requests.ts';
import type { Login } from '../net/sql-session.ts';
import { LoginRefusal } from '../net/sql-session.ts';
import { Panel } from '../parts/panel.tsx';
import type { Exchange } from './exchange-view.tsx';
import { ExchangeView } from './exchange-view.tsx';
import { LoginForm } from '../parts/login-form.tsx';
import { PromptSessions } from './prompt-sessions.ts';
import { SqlInput } from './sql-input.tsx';
import { hidePasswords } from '../../../../base/hide-passwords.ts';

const EXCHANGES_MAX = 20;

const TRANSACTION_WORDS = { open: 'in a transaction', failed: 'in a failed transaction' };

interface Props {
  readonly about: About;
  /** The nodes that the prompt may connect to. */
  readonly nodes: readonly number[];
  readonly login: Login;
  readonly onLogin: (login: Login) => void;
}

export function PromptView({ about, nodes, login, onLogin }: Props) {
  const [node, setNode] = useState(about.node ?? nodes[0] ?? 1);
  const [exchanges, setExchanges] = useState<readonly Exchange[]>([]);
  const [isLoggingIn, setIsLoggingIn] = useState(false);
  const sessions = useMemo(() => new PromptSessions(login), [login]);
  const count = useRef(0);
  const transcript = useRef<HTMLDivElement>(null);
  useEffect(() => () => sessions.close(), [sessions]);
  useLayoutEffect(() => {
    const last = transcript.current?.lastElementChild;
    if (last instanceof HTMLElement) transcript.current?.scrollTo(0, last.offsetTop);
  }, [exchanges]);

  const run = async (sql: string): Promise<void> => {
    const asked = { id: count.current++, node, sql: hidePasswords(sql) };
    setExchanges((all) => [
      ...all.filter(({ id, answer }) => answer === undefined || id > asked.id - EXCHANGES_MAX),
      asked,
    ]);
    const answer = await sessions.query(node, sql).catch(reasonOf);
    if (answer instanceof LoginRefusal) setIsLoggingIn(true);
    setExchanges((all) => all.map((each) => (each === asked ? { ...asked, answer } : each)));
  };
  const views = useMemo(
    () => exchanges.map((each) => <ExchangeView key={each.id} exchange={each} />),
    [exchanges],
  );
  const transaction = sessions.at(node)?.transaction ?? 'idle';
  const tools = (
    <>
      {transaction !== 'idle' && <span class="chip">{TRANSACTION_WORDS[transaction]}</span>}
      {nodes.length > 1 && (
        <select
          aria-label="Node to query"
          value={node}
          onChange={(event) => setNode(Number(event.currentTarget.value))}
        >
          {nodes.map((id) => (
            <option key={id} value={id}>{`node ${id}`}</option>
          ))}
        </select>
      )}
      <button aria-expanded={isLoggingIn} onClick={() => setIsLoggingIn(!isLoggingIn)}>
        user {about.user ?? login.user ?? 'quorate'}, database {login.database ?? 'quorate'}
      </button>
    </>
  );
  const logIn = (next: Login): void => {
    setIsLoggingIn(false);
    onLogin(next);
  };
  return (
    <Panel title="SQL" name="prompt" tools={tools}>
      {isLoggingIn && <LoginForm login={login} fixedUser={about.user} onLogin={logIn} />}
      <div
        ref={transcript}
        class="transcript"
        role="log"
        aria-label="Statements and results"
        tabIndex={exchanges.length > 0 ? 0 : -1}
      >
        {views}
      </div>
      <SqlInput
        isRunning={exchanges.some((each) => each.node === node && each.answer === undefined)}
        onRun={(sql) => void run(sql)}
        onCancel={() => sessions.at(node)?.cancel()}
      />
    </Panel>
  );
}

function reasonOf(error: unknown): LoginRefusal | string {
  return error instanceof LoginRefusal ? error : messageOf(error);
}
