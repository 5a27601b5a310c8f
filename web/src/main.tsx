import { render } from "preact";
import "./main.css";

render(<h1>Swarm</h1>, document.getElementById("app") as HTMLElement);
