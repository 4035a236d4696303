import type { Serf } from "../../serf/serf.ts";
import { findBalancerMembers, type SurveyAnswer } from "../../services/consumers/balancer-states.ts";
import type { askForRoutes } from "../../services/consumers/route-channel.ts";
import type { RouteQuestion } from "../../services/consumers/routes.ts";
import type { SavedBalancers } from "../data-dir/saved-balancers.ts";
import { probeAbsentBalancers } from "./absent-balancers.ts";

/** Completes the members' answers about their routes with the balancers whose agents are absent. */
export async function addAbsentBalancers(
  answers: Awaited<ReturnType<typeof askForRoutes>>,
  { question, names }: { readonly question: RouteQuestion; readonly names: readonly string[] | undefined },
  serf: Serf,
  saved: SavedBalancers | undefined,
): Promise<readonly SurveyAnswer[]> {
  const unlisted = saved?.unlisted ?? [];
  const ofSurvey = question.isSurvey ? findBalancerMembers(unlisted) : [];
  for (const member of names === undefined ? unlisted.map(({ name }) => name) : ofSurvey)
    if (!names?.includes(member)) answers.push({ member, absence: "left", problem: "" });
  const probed = await probeAbsentBalancers(answers, serf, question.services, unlisted);
  if (question.isSurvey)
    return probed.map((one) => ({ ...one, savedTags: unlisted.find(({ name }) => name === one.member)?.tags }));
  for (const one of probed) if ("absence" in one && one.balancer === "off") saved?.recordStopped(one.member);
  return probed;
}
