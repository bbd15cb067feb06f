#include "agent/api/operations.h"

#include <algorithm>

#include "agent/api/backend.h"
#include "agent/api/http/exchange.h"
#include "agent/api/http/json_form.h"
#include "agent/api/rpc/bench_messages.h"
#include "agent/api/rpc/explain_messages.h"
#include "agent/api/rpc/order_messages.h"
#include "agent/base/version.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

template <class Message>
nlohmann::ordered_json schema_of() {
  Message message;
  return json_schema(json_fields(message));
}

// Completes the row of an RPC command that has its own handler. The command is the name of the
// request's form, unless the row has another.
template <class Request, bool response_has_body = !std::is_empty_v<ResponseOf<Request>>>
Operation own_handler(Operation row) {
  if (row.rpc.empty()) row.rpc = form_of<Request>.name;
  row.request_has_body = !std::is_empty_v<Request>;
  row.response_has_body = response_has_body;
  if (!row.http.empty()) row.request_schema = schema_of<Request>;
  return row;
}

template <class Request, class Done>
Request request_type(void (Backend::*)(const Request&, Done));

// Calls `method`, and later done(response, error).
template <auto method, class Request>
void call_backend(Backend& backend, const Request& request, auto done) {
  if constexpr (std::is_empty_v<ResponseOf<Request>>) {
    (backend.*method)(request, std::bind_front(done, NoBody{}));
  } else {
    (backend.*method)(request, done);
  }
}

// Completes the row of an operation that a method of Backend executes.
template <auto method>
Operation served_by(Operation row) {
  using Request = decltype(request_type(method));
  using Response = ResponseOf<Request>;
  row = own_handler<Request>(row);
  row.serve_rpc = [](Backend& backend, Bytes body, const Operation::Done& done) {
    Request request;
    Decoded<void> decoded;
    if constexpr (!std::is_empty_v<Request>) decoded = decode_into(body, request);
    if (!decoded) return decoded;
    call_backend<method>(backend, request, [done](const Response& response, const Error& error) {
      std::string encoded;
      append(encoded, response);
      done(error, encoded);
    });
    return decoded;
  };
  if (row.http.empty()) return row;
  row.response_schema = schema_of<Response>;
  row.serve_http = [](Backend& backend, std::string_view body, const Operation::Done& done) {
    Request request;
    if (const std::string error = read_json_fields(body, json_fields(request)); !error.empty())
      return done({ErrorCode::invalid, error}, "");
    call_backend<method>(backend, request, [done](Response response, const Error& error) {
      done(error, write_json_fields(json_fields(response)));
    });
  };
  return row;
}

constexpr Privilege open_access = Privilege::none, read_access = Privilege::read;
constexpr std::string_view event_stream_type = "text/event-stream";

// A row without a privilege requires Privilege::admin.
const Operation operation_table[] = {
    own_handler<HandshakeRequest>({.privilege = open_access, .summary = "Starts a connection."}),
    own_handler<AuthRequest>({.privilege = open_access, .summary = "Presents a token."}),
    {.http = "GET /",
     .privilege = open_access,
     .summary = "Serves the web page.",
     .content_type = "text/html"},
    {.http = "GET /healthz",
     .privilege = open_access,
     .summary = "Liveness check: returns ok, or 503 with the reason.",
     .content_type = plain_type},
    {.http = "GET /readyz",
     .privilege = open_access,
     .summary = "Readiness check: returns ready, or 503 with the reason.",
     .content_type = plain_type},
    {.http = "GET /metrics",
     .privilege = open_access,
     .summary = "Returns Prometheus metrics, or Serf's metrics with ?names=serf.",
     .parameters = "names",
     .content_type = plain_type},
    {.http = "GET /v1/", .privilege = read_access, .summary = "Lists the routes."},
    {.http = "GET /v1/openapi.json", .privilege = read_access, .summary = "Describes the routes."},

    // Members.
    {.rpc = "members",
     .http = "GET /v1/members",
     .privilege = read_access,
     .summary = "Lists members.",
     .parameters = "name status tag search limit from format",
     .response_has_body = true},
    own_handler<MembersFilteredRequest, true>(
        {.privilege = read_access, .summary = "Lists the members that match a filter."}),
    {.http = "GET /v1/members/NAME",
     .privilege = read_access,
     .summary = "Returns a member and the reasons for its status."},
    served_by<&Backend::explain>(
        {.privilege = read_access, .summary = "Returns the reasons for a member's status."}),
    {.http = "GET /v1/summary",
     .privilege = read_access,
     .summary = "Counts members by status, and by tag value with ?by=TAG.",
     .parameters = "name status tag search by"},
    served_by<&Backend::join>(
        {.http = "POST /v1/join", .summary = "Joins a cluster through the given addresses."}),
    served_by<&Backend::leave>(
        {.http = "POST /v1/leave", .summary = "Leaves the cluster and stops the agent."}),
    served_by<&Backend::force_leave>(
        {.http = "POST /v1/force-leave", .summary = "Marks a failed member as left."}),
    served_by<&Backend::change_tags>(
        {.http = "POST /v1/tags", .summary = "Sets and deletes tags of the local member."}),
    served_by<&Backend::host_member>({.summary = "Adds a hosted member."}),
    served_by<&Backend::unhost_member>({.summary = "Makes a hosted member leave."}),
    served_by<&Backend::change_member_tags>({.summary = "Changes the tags of a hosted member."}),
    own_handler<NoBody, true>(
        {.rpc = "hosted", .privilege = read_access, .summary = "Lists the hosted members."}),

    // Services.
    {.http = "GET /v1/services",
     .privilege = read_access,
     .summary = "Lists services and how many instances of each are up."},
    {.http = "GET /v1/services/NAME",
     .privilege = read_access,
     .summary = "Lists the instances of a service, paginated.",
     .parameters = "limit from"},
    {.http = "GET /v1/sd/prometheus",
     .privilege = read_access,
     .summary = "Lists http_sd_configs targets: instances of ?service=, or members at ?port=.",
     .parameters = "service port sample name status tag search"},
    served_by<&Backend::update_check>(
        {.http = "POST /v1/check", .summary = "Reports the result of a local TTL check."}),
    served_by<&Backend::maintenance>(
        {.http = "POST /v1/maintenance",
         .summary = "Starts or ends the maintenance of local service instances."}),

    // Status.
    served_by<&Backend::list_incidents>(
        {.privilege = read_access, .summary = "Lists the incidents."}),
    {.http = "GET /v1/incidents",
     .privilege = read_access,
     .summary = "Lists the incidents, worst first, and the latest failures."},
    served_by<&Backend::cells>({.privilege = read_access, .summary = "Lists the cells."}),
    {.http = "GET /v1/cells",
     .privilege = read_access,
     .summary = "Lists the zones and cells of the fleet."},
    {.http = "GET /v1/agent",
     .privilege = read_access,
     .summary = "Returns the agent's name, addresses, version and tags."},
    own_handler<NoBody, true>(
        {.rpc = "stats",
         .privilege = read_access,
         .summary = "Returns statistics. Only admin receives the commands of the handlers."}),
    {.http = "GET /v1/stats",
     .privilege = read_access,
     .summary = "Returns the output of `starling top -count 1 -format json`."},
    {.http = "GET /v1/history",
     .privilege = read_access,
     .summary = "Returns six hours of member counts, queue ages and traffic."},
    {.http = "GET /v1/suspicions",
     .privilege = read_access,
     .summary = "Lists suspected members and the most frequent accusers."},
    own_handler<CoordinateRequest, true>(
        {.privilege = read_access, .summary = "Returns a member's network coordinate."}),
    {.http = "GET /v1/coordinates",
     .privilege = read_access,
     .summary = "Returns the network coordinates of the agent and ?sample=N members.",
     .parameters = "sample"},
    // The log contains the commands and the output of handlers.
    own_handler<MonitorRequest>({.summary = "Streams the log."}),
    served_by<&Backend::bench>({.summary = "Executes one step of a benchmark."}),

    // Events and queries. The body of an event has a payload of 16 MiB with some escapes.
    own_handler<EventRequest>(
        {.http = "POST /v1/event", .summary = "Sends a user event.", .body_bytes_max = 32U << 20}),
    own_handler<QueryRequest>(
        {.rpc = "query",
         .http = "POST /v1/query",
         .summary = "Sends a query and streams acks and responses until it times out.",
         .content_type = "application/x-ndjson"}),
    own_handler<RespondRequest>({.rpc = "respond", .summary = "Responds to a query."}),
    // Internal queries, which carry keys, reach no stream.
    own_handler<StreamRequest>({.privilege = read_access, .summary = "Streams events."}),
    own_handler<StopRequest>({.privilege = read_access, .summary = "Ends a stream."}),
    {.http = "GET /v1/stream",
     .privilege = read_access,
     .summary = "Streams server-sent events for ?topics=.",
     .parameters = "topics list prefix by name status tag search",
     .content_type = event_stream_type},
    served_by<&Backend::trace_event>(
        {.privilege = read_access, .summary = "Reports how an event reached the members."}),

    // Ordered events.
    {.rpc = "publish",
     .http = "POST /v1/publish",
     .summary = "Publishes an ordered event. The HTTP body is its payload.",
     .parameters = "name order topic client_id timeout fallback optimistic starling_only",
     .raw_body = true,
     .body_bytes_max = sequenced_bytes_max,
     .request_has_body = true,
     .response_has_body = true},
    {.rpc = "follow",
     .http = "GET /v1/follow",
     .privilege = read_access,
     .summary = "Streams ordered events. A named consumer commits its start, so it needs admin.",
     .parameters = "topic after consumer optimistic total_only",
     .admin_parameter = "consumer",
     .content_type = event_stream_type,
     .request_has_body = true},
    {.rpc = "commit",
     .http = "PUT /v1/consumers/NAME",
     .summary = "Commits the cursor in the body for a named consumer.",
     .raw_body = true,
     .request_has_body = true},
    {.http = "DELETE /v1/consumers/NAME", .summary = "Deletes a named consumer."},
    own_handler<TopicsRequest>(
        {.privilege = read_access, .summary = "Lists topics and consumers. A skip needs admin."}),

    // The KV store.
    own_handler<KvRequest>(
        {.privilege = read_access, .summary = "Reads the KV store. A write needs admin."}),
    {.http = "GET /v1/kv",
     .privilege = read_access,
     .summary = "Lists the keys of the KV store that begin with ?prefix=.",
     .parameters = "prefix stale"},
    {.http = "GET /v1/kv/KEY",
     .privilege = read_access,
     .summary = "Returns a key's entry, or only its value with ?raw.",
     .parameters = "raw stale"},
    {.http = "PUT /v1/kv/KEY",
     .summary = "Sets a key to the request body, optionally with ?ttl=.",
     .parameters = "ttl",
     .raw_body = true},
    {.http = "DELETE /v1/kv/KEY", .summary = "Deletes a key."},

    // Keys have no route, because HTTP tokens are given to applications and often lack TLS.
    served_by<&Backend::join_token>({.summary = "Returns a join token."}),
    own_handler<KeyRequestBody, true>({.rpc = "install-key", .summary = "Adds a key."}),
    own_handler<KeyRequestBody, true>({.rpc = "use-key", .summary = "Selects the primary key."}),
    own_handler<KeyRequestBody, true>({.rpc = "remove-key", .summary = "Removes a key."}),
    own_handler<NoBody, true>({.rpc = "list-keys", .summary = "Lists the keys of all members."}),
    own_handler<KeyRequestBody, true>(
        {.rpc = "list-keys-signed", .summary = "Lists the keys, with a signature for the policy."}),
};

const Operation* find_operation(std::string_view name, std::string_view Operation::*key) {
  const auto found = std::ranges::find(operation_table, name, key);
  return name.empty() || found == std::end(operation_table) ? nullptr : found;
}

// Adds the route of `row` to the `paths` of an OpenAPI document.
void describe_route(const Operation& row, nlohmann::ordered_json route,
                    nlohmann::ordered_json& paths) {
  using Json = nlohmann::ordered_json;
  const std::vector<std::string> words = split(row.http, ' ');
  std::string path = words[1];
  const auto add_parameter = [&](const std::string& name, std::string_view place) {
    route["parameters"].push_back({{"name", name},
                                   {"in", place},
                                   {"required", place == "path"},
                                   {"schema", {{"type", "string"}}}});
  };
  if (const std::string last = path.substr(path.rfind('/') + 1); last != to_lower(last)) {
    path.replace(path.size() - last.size(), last.size(), "{" + to_lower(last) + "}");
    add_parameter(to_lower(last), "path");
  }
  for (const std::string& name : split(row.parameters, ' ')) {
    if (!name.empty()) add_parameter(name, "query");
  }
  if (row.privilege == Privilege::read) add_parameter("scope", "query");
  if (row.privilege == Privilege::none) route["security"] = Json::array();
  if (row.raw_body)
    route["requestBody"]["content"]["application/octet-stream"]["schema"] = {{"type", "string"},
                                                                             {"format", "binary"}};
  if (row.request_schema != nullptr)
    route["requestBody"]["content"]["application/json"]["schema"] = row.request_schema();
  route["responses"]["200"]["description"] = "Success.";
  route["responses"]["200"]["content"][std::string(row.content_type)]["schema"] =
      row.response_schema != nullptr ? row.response_schema() : Json::object();
  route["responses"]["default"]["$ref"] = "#/components/responses/error";
  paths[path][to_lower(words[0])] = std::move(route);
}

}  // namespace

std::span<const Operation> all_operations() {
  return operation_table;
}

const Operation* rpc_operation(std::string_view command) {
  return find_operation(command, &Operation::rpc);
}

const Operation* http_operation(std::string_view method_and_path) {
  return find_operation(method_and_path, &Operation::http);
}

std::string openapi_description() {
  auto document = nlohmann::ordered_json::parse(R"({
    "openapi": "3.0.3", "info": {"title": "starling agent"}, "security": [{"token": []}],
    "components": {
      "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
      "responses": {"error": {"description": "Failure.", "content": {"application/json": {
        "schema": {"type": "object", "properties": {"error": {"type": "string"}}}}}}}}})");
  document["info"]["version"] = program_version;
  constexpr std::array privileges{"none", "read", "admin"};
  for (const Operation& row : operation_table) {
    const nlohmann::ordered_json common{
        {"summary", row.summary}, {"x-privilege", privileges[std::to_underlying(row.privilege)]}};
    if (!row.http.empty()) describe_route(row, common, document["paths"]);
    if (!row.rpc.empty()) document["x-rpc"][std::string(row.rpc)] = common;
  }
  return document.dump(1) + "\n";
}

}  // namespace starling::agent
