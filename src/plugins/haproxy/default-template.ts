/** The default template. pools.ts has already checked the names and addresses of members. */
export const defaultTemplate = `# Written by the plugin {{instance}} of serf from the members of the cluster. Changes made here are lost.
{{#if opensSocket}}
global
    stats socket {{{quoted.socket}}} mode 600 level admin expose-fd listeners

{{/if}}
{{#unless hasBase}}
global
    hard-stop-after {{options.hardStopMs}}ms
{{#if options.connectionsMax}}
    maxconn {{options.connectionsMax}}
{{/if}}
{{#if options.user}}
    user {{{quoted.user}}}
{{/if}}
{{#if options.group}}
    group {{{quoted.group}}}
{{/if}}

defaults
    timeout connect {{options.timeoutConnectMs}}ms
    timeout client {{options.timeoutClientMs}}ms
    timeout server {{options.timeoutServerMs}}ms
    retries 3
    option redispatch 1

{{#if options.stats}}
frontend serf-statistics
    mode http
    bind {{{options.stats}}}
    stats enable
    stats uri {{{quoted.statsPath}}}
    stats refresh 5s
{{#if options.statsAuth}}
    stats auth {{{quoted.statsAuth}}}
{{/if}}

{{/if}}
{{/unless}}
{{#each pools}}
{{#if bind}}
frontend {{frontend}}
    mode {{mode}}
{{#each bind}}
    bind {{{this}}}
{{/each}}
    default_backend {{name}}

{{/if}}
backend {{name}}
    mode {{mode}}
    balance {{balance}}
{{#if @root.hasBase}}
    option redispatch 1
{{/if}}
{{#if (eq balance "source")}}
    hash-type consistent
{{/if}}
{{#if checkPath}}
    option httpchk GET {{{checkRequest}}}
{{/if}}
{{#each servers}}
    server {{name}} {{endpoint}} {{{settings}}}
{{/each}}

{{/each}}
`;
