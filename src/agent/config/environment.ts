/** Reads options from environment variables: SERF_BIND, SERF_NODE_NAME and so on. */

import { SerfError } from "../../base/errors.ts";
import { addVariable, type Option, type OptionSource, variableOf } from "../../base/options/options.ts";
import { nearestWord } from "../../base/text/nearest-word.ts";
import { agentOptions } from "../options/agent-options.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

export interface EnvironmentOptions {
  readonly source: OptionSource;
  /** Messages for the operator: which variables are used, and which are probably misspelled. */
  readonly notices: readonly string[];
}

const prefix = "SERF_";

/**
 * The variables that an agent sets for its event handlers. An agent started by a handler inherits them, so they are not
 * misspelled options.
 */
const handlerVariables = /^SERF_(EVENT|SELF_\w+|TAG_.*|USER_EVENT|USER_LTIME|QUERY_NAME|QUERY_LTIME|RUN_\w+)$/;

/** Kubernetes sets these variables if it has a service named serf. They are not misspelled options. */
const kubernetesVariables = /^SERF_SERVICE_(HOST|PORT)/;

/** Throws INVALID_OPTION with the name of the variable. Ignores variables that are not options. */
export function readEnvironment(environment: Environment): EnvironmentOptions {
  const source: OptionSource = {};
  const used: string[] = [];
  for (const [name, option] of Object.entries<Option<unknown>>(agentOptions)) {
    const variable = variableOf(option);
    const given = variable === undefined ? undefined : environment[variable];
    if (variable === undefined || given === undefined || given.trim() === "") continue;
    // An environment file with Windows line endings leaves a carriage return in each value. Secrets stay unchanged,
    // because the agent's clients read them unchanged too.
    const isExact = option.type.isSecret || option.type.splitText !== undefined;
    const text = isExact ? given : given.replace(/[\r\n]+$/, "");
    const wrong = addVariable(agentOptions, source, name, text);
    if (wrong !== undefined)
      throw new SerfError("INVALID_OPTION", `Invalid environment variable ${variable}: ${wrong.problem}`, {
        hint: wrong.hint,
      });
    used.push(variable);
  }
  const notices = used.length === 0 ? [] : [`Using ${used.join(", ")} from the environment`];
  return { source, notices: [...notices, ...Object.keys(environment).flatMap(warnOfMisspelledVariable)] };
}

/**
 * Returns a warning if an unknown variable's name resembles that of an option. Unlike a misspelled flag or key, this is
 * not an error, because the variable may belong to another program.
 */
function warnOfMisspelledVariable(variable: string): string[] {
  if (!variable.startsWith(prefix) || handlerVariables.test(variable) || variables.has(variable)) return [];
  if (kubernetesVariables.test(variable)) return [];
  const word = variable.slice(prefix.length).toLowerCase();
  const nearest = nearestWord(word, [...variableOfWord.keys()]);
  const meant = nearest === undefined ? undefined : variableOfWord.get(nearest);
  return meant === undefined ? [] : [`Warning: Unknown environment variable ${variable}. Did you mean ${meant}?`];
}

const variables = new Set(Object.values<Option<unknown>>(agentOptions).map(variableOf));

/**
 * Maps each word that users may type after "SERF_" to the variable that they mean. The words are the rest of the
 * variable's name ("start_join") and the option's flag ("join").
 */
const variableOfWord = new Map(
  Object.values<Option<unknown>>(agentOptions).flatMap((option) => {
    const variable = variableOf(option);
    if (variable === undefined) return [];
    const words = [variable.slice(prefix.length).toLowerCase()];
    if (option.flag !== undefined && !option.flagNegates) words.push(option.flag.replaceAll("-", "_"));
    return words.map((word) => [word, variable] as const);
  }),
);
