/** The form for the user and database of the page's SQL sessions. The password is kept only in the page's memory. */
import { useState } from 'preact/hooks';
import type { Login } from '../net/sql-session.ts';
import { DEFAULT_NAME } from '../net/sql-session.ts';

interface Props {
  readonly login: Login;
  /** The user authenticated over HTTP. If set, the form cannot change the user. */
  readonly fixedUser: string | undefined;
  readonly onLogin: (login: Login) => void;
}

export function LoginForm({ login, fixedUser, onLogin }: Props) {
  const [typed, setTyped] = useState(login);
  const field = (name: 'database' | 'user' | 'password') => (
    <label>
      {name}{' '}
      <input
        {...(name === 'password' ? { type: 'password' } : { placeholder: DEFAULT_NAME })}
        size={10}
        autocomplete="off"
        autocapitalize="off"
        value={typed[name] ?? ''}
        onInput={({ currentTarget }) =>
          setTyped({ ...typed, [name]: currentTarget.value || undefined })
        }
      />
    </label>
  );
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    onLogin({ ...typed });
  };
  return (
    <form class="login tools" onSubmit={onSubmit}>
      {field('database')}
      {fixedUser === undefined && field('user')}
      {fixedUser === undefined && field('password')}
      <button>Connect</button>
    </form>
  );
}
