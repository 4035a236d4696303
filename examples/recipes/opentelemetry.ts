/** Passes OpenTelemetry's context in the headers of typed calls, so that one trace spans all programs. */

import { context, propagation, type Span, SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import type { CallDefinition, TypedCallOptions } from "serf-ts";

const tracer = trace.getTracer("serf-ts");

/**
 * Adds a span to each side of a call: `const getUser = traced(defineCall("get-user", { request, response }))`. Each
 * program must start OpenTelemetry's SDK.
 */
export function traced<Request, Response, ReceivedRequest, ReceivedResponse>(
  definition: CallDefinition<Request, Response, ReceivedRequest, ReceivedResponse>,
): typeof definition {
  const { name } = definition;
  const asClient = <T>(work: () => Promise<T>) =>
    tracer.startActiveSpan(name, { kind: SpanKind.CLIENT }, (span) => endAfter(span, work));
  return {
    name,
    call: (service, data, options) => asClient(() => definition.call(service, data, withContext(options))),
    callMember: (node, member, data, options) =>
      asClient(() => definition.callMember(node, member, data, withContext(options))),
    serve: (node, handler, options) =>
      definition.serve(
        node,
        (data, call) => {
          const parent = propagation.extract(context.active(), call.headers);
          return tracer.startActiveSpan(name, { kind: SpanKind.SERVER }, parent, (span) =>
            endAfter(span, () => handler(data, call)),
          );
        },
        options,
      ),
  };
}

function withContext(options: TypedCallOptions | undefined): TypedCallOptions {
  const headers = { ...options?.headers };
  propagation.inject(context.active(), headers);
  return { ...options, headers };
}

async function endAfter<T>(span: Span, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    span.setStatus({ code: SpanStatusCode.ERROR, message: String(error) });
    throw error;
  } finally {
    span.end();
  }
}
