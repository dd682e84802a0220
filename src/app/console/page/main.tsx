/** The console's entry point in the browser. */
import { render } from 'preact';
import { App } from './app.tsx';

render(<App />, document.body);
