/** The default template. pools.ts has already checked the values of members. */
export const defaultTemplate = `# Written by the plugin {{instance}} of serf from the members of the cluster. Changes made here are lost.
{{#if folder}}
daemon off;
pid {{{folder}}}/nginx.pid;
error_log stderr warn;
{{#if options.user}}
user {{{quoted.user}}};
{{/if}}
worker_processes auto;
worker_shutdown_timeout 300s;
events {
    worker_connections 4096;
}
http {
access_log off;
# Nothing is kept on disk on its way.
client_body_temp_path {{{folder}}}/body;
proxy_temp_path {{{folder}}}/proxy;
fastcgi_temp_path {{{folder}}}/fastcgi;
uwsgi_temp_path {{{folder}}}/uwsgi;
scgi_temp_path {{{folder}}}/scgi;
proxy_max_temp_file_size 0;
proxy_request_buffering off;
{{#if frontends}}
server_names_hash_bucket_size 512;
server_names_hash_max_size 8192;
ssl_protocols TLSv1.2 TLSv1.3;
{{/if}}
{{/if}}
{{#each pools}}

upstream {{name}} {
{{#if method}}
    {{{method}}};
{{/if}}
{{#each servers}}
    server {{endpoint}} {{{settings}}}; # {{name}}
{{else}}
    server 127.0.0.1:9 down; # nobody: nginx wants one
{{/each}}
}
{{#if (lookup @root.ownBinds name)}}
server {
{{#each (lookup @root.ownBinds name)}}
    listen {{{this}}};
{{/each}}
    location / {
        proxy_pass http://{{name}};
        proxy_http_version 1.1;
        proxy_connect_timeout {{@root.options.timeoutConnectMs}}ms;
        proxy_read_timeout {{@root.options.timeoutServerMs}}ms;
        proxy_set_header Connection "";
        # HTTP/1.0 allows requests without Host, but HTTP/1.1 does not.
        set $serf_host $http_host;
        if ($serf_host = "") {
            set $serf_host {{name}};
        }
        proxy_set_header Host $serf_host;
        proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
        proxy_set_header X-Forwarded-Proto $scheme;
    }
}
{{/if}}
{{/each}}
{{#each frontends}}

server {
    listen {{{listen}}};
{{#if host}}
    server_name {{host}};
{{/if}}
{{#if certificate}}
    ssl_certificate {{certificate}};
    ssl_certificate_key {{certificateKey}};
{{/if}}
    # HTTP/1.0 allows requests without Host, but HTTP/1.1 does not.
    set $serf_host $http_host;
    if ($serf_host = "") {
        set $serf_host {{@root.instance}};
    }
{{#each locations}}
    location {{match}} {
{{#if redirect}}
        return 308 {{redirect}};
{{else}}
{{#if isWebSocket}}
        proxy_read_timeout 1h;
        proxy_set_header Upgrade websocket;
        proxy_set_header Connection upgrade;
{{else}}
        # WebSockets have a location of their own, for a longer time limit.
        error_page 418 = @{{pool}};
        if ($http_upgrade ~* ^websocket$) {
            return 418;
        }
        proxy_read_timeout {{@root.options.timeoutServerMs}}ms;
        proxy_set_header Connection "";
{{/if}}
        proxy_pass http://{{pool}};
        proxy_http_version 1.1;
        proxy_connect_timeout {{@root.options.timeoutConnectMs}}ms;
        proxy_set_header Host $serf_host;
        proxy_set_header X-Forwarded-Proto $scheme;
{{#if isForwarded}}
        proxy_set_header X-Forwarded-For $remote_addr;
        proxy_set_header X-Real-IP $remote_addr;
{{#each @root.forgeable}}
        proxy_set_header {{this}} "";
{{/each}}
{{else}}
        proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
{{/if}}
{{/if}}
    }
{{/each}}
{{#unless hasDefault}}
    location / {
        return 404;
    }
{{/unless}}
}
{{/each}}
{{#if folder}}
}
{{/if}}
`;
