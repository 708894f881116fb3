import { useEffect, useState } from "preact/hooks";
import { api, ApiError, loginEvents, type Schema } from "../api/client";
import { sentence } from "../lib/text";
import { Login } from "./Login";
import { finishLogin, isBackFromProvider } from "./provider";
import { Shell } from "./Shell";

type State = { phase: "starting" } | { phase: "out"; reason?: string } | { phase: "in"; identity: Schema["Identity"] };

/** App shows the login form or the views. The route stays while the form is shown, so a new login returns to it. */
export function App() {
  const [state, setState] = useState<State>({ phase: "starting" });
  const onLogin = (identity: Schema["Identity"]) => setState({ phase: "in", identity });

  useEffect(() => {
    const onEnded = () =>
      setState((current) =>
        current.phase === "in" ? { phase: "out", reason: "Your login has ended. Log in again to continue." } : current,
      );
    loginEvents.addEventListener("ended", onEnded);
    const returning = isBackFromProvider();
    (returning ? finishLogin() : api.get("/v1/login")).then(onLogin, (error: unknown) => {
      setState({
        phase: "out",
        reason: !returning && error instanceof ApiError && error.status === 401 ? undefined : sentence(error),
      });
    });
    return () => loginEvents.removeEventListener("ended", onEnded);
  }, []);

  switch (state.phase) {
    case "starting":
      return null;
    case "out":
      return <Login reason={state.reason} onLogin={onLogin} />;
    case "in":
      return <Shell identity={state.identity} onLogout={() => setState({ phase: "out" })} />;
  }
}
