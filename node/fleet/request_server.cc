#include "node/fleet/request_server.h"

#include <algorithm>

#include "core/swim/versions.h"
#include "node/fleet/table_check.h"
#include "node/member/commands/command_error.h"

namespace starling::fleet {

namespace {

constexpr std::size_t key_requests_max = 16, key_messages_max = 8, key_fingerprints_max = 64;

// Sends the results of one query to its caller. Destroying it cancels the query.
struct QueryForwarder {
  ~QueryForwarder() {
    member::Member& cell = topology.cell();
    cell.queries().forget(ticket);
    // Sent later, because the engine may be gone if the whole node is being destroyed.
    cell.context().timers.after(
        {}, [&cell, id = ticket] { cell.commands().send(commands::EndQuery{id}, {}); });
  }
  void add(const CellQueryResult& result) {
    const std::string encoded = encode_fields(result);
    std::size_t& bytes_left = result.ack ? ack_bytes_left : response_bytes_left;
    if (encoded.size() >= bytes_left) {
      ++(result.ack ? acks_omitted : responses_omitted);
      return;
    }
    bytes_left -= encoded.size() + 1;
    reply.send(encoded);
  }
  void finish() {
    if (acks_omitted > 0)
      reply.send(encode_fields(CellQueryResult{true, {}, encode_fields(acks_omitted)}));
    if (responses_omitted == 0) return reply.finish(server.split_error());
    const std::string error = member::format_text(
        "{} further responses exceed the size limit; use a filter", responses_omitted);
    topology.cell()
        .context()
        .log.refused("limit:cell_responses")
        .warn("fleet: Truncated a query's results: {}", error);
    reply.finish(error);
  }

  const RequestServer& server;
  Topology& topology;
  Reply& reply;
  std::size_t ack_bytes_left, response_bytes_left;
  member::QueryTicket ticket = 0;
  std::uint32_t acks_omitted = 0, responses_omitted = 0;
};

CellKeyResult result_of(const member::KeyOutcome& outcome) {
  CellKeyResult result{.members = static_cast<std::uint32_t>(outcome.num_nodes),
                       .responses = static_cast<std::uint32_t>(outcome.num_resp),
                       .failures = static_cast<std::uint32_t>(outcome.num_err)};
  for (const auto& message : outcome.messages) {
    if (result.messages.size() < key_messages_max) result.messages.insert(message);
  }
  if (!outcome.keys) return result;
  for (const auto& [text, count] : *outcome.keys) {
    const auto key = member::decode_key(text);
    const std::string name = result.keys.size() >= key_fingerprints_max ? "other"
                             : key ? member::key_fingerprint(*key)
                                   : text.substr(0, 64);
    result.keys[name] += static_cast<std::uint32_t>(count);
  }
  return result;
}

// Returns the members of `cluster` to which the request applies.
std::vector<std::string> members_to_remove(member::Member& cluster, const CellForceLeave& request) {
  // A bridge that has started since a failure lacks the row, which other members still have.
  if (request.target == CellForceLeave::Target::cell) return {request.name};
  std::vector<std::string> names;
  member::MembersMirror::Walk walk;
  cluster.mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    if (row.status != MemberStatus::failed) return;
    const bool in_named_cell =
        request.name.starts_with(cell_name_prefix) &&
        find_tag(row.tags, cell_tag) == request.name.substr(cell_name_prefix.size());
    if (row.name == request.name || in_named_cell) names.emplace_back(row.name);
  });
  return names;
}

}  // namespace

void request_keys(member::Member& member, const CellKeyRequest& request,
                  member::KeyManager::Origin origin, member::KeyManager::Done done) {
  if (request.change.empty()) return member.keys().list(std::move(done), request.argument, origin);
  const auto change = member::key_change_from(request.change);
  if (!change) return done({}, "unknown key operation");
  member.keys().change(*change, request.argument, std::move(done), origin);
}

template <class Request>
CallServer::Options RequestServer::options_for(ChannelKind kind) {
  return {.kind = kind,
          .calls_max = kind == ChannelKind::query ? 1024u : 128u,
          .available =
              [this, kind] {
                return topology_.has_cell_table() && !majority_.yields() &&
                       (kind != ChannelKind::force_leave || topology_.connected());
              },
          .accepts = [this, kind] { return accepts(kind); },
          .handler =
              [this](Bytes message, const std::shared_ptr<Reply>& reply) {
                auto request = read_message<Request>(message);
                request ? serve(std::move(*request), reply) : reply->finish("invalid request");
              }};
}

std::string RequestServer::split_error() const {
  if (!topology_.is_split() && !lacks_majority()) return {};
  return "the cell is split, and only one part has received the request; repair its network, or "
         "force-leave the failed part";
}

// The caller then tries another bridge. An eighth of the queries remains for the agent's own
// clients.
bool RequestServer::accepts(ChannelKind kind) const {
  member::Member& cell = topology_.cell();
  if (collects_replies(kind) && (!cell.stays() || lacks_majority())) return false;
  const std::size_t queries_max = cell.engine().options().capacity.open_queries_max * 7 / 8;
  const bool is_full = (kind == ChannelKind::query && cell.queries().open() >= queries_max) ||
                       (kind == ChannelKind::keys && key_requests_ >= key_requests_max);
  if (is_full)
    cell.context().log.refused("limit:fleet_calls").warn("fleet: Too many requests of other cells");
  return !is_full;
}

RequestServer::RequestServer(Topology& topology, Channels& channels, const CellMajority& majority,
                             View& view)
    : topology_(topology),
      majority_(majority),
      view_(view),
      queries_(channels, options_for<CellQuery>(ChannelKind::query)),
      keys_(channels, options_for<CellKeyRequest>(ChannelKind::keys)),
      leaves_(channels, options_for<CellForceLeave>(ChannelKind::force_leave)),
      locations_(channels, options_for<LocateRequest>(ChannelKind::locate)) {}

void RequestServer::serve(const LocateRequest& request, const std::shared_ptr<Reply>& reply) {
  if (request.in_fleet && !(topology_.options().directory && view_.complete()))
    return reply->finish("the directory lacks members of other cells");
  const auto row =
      (request.in_fleet ? view_.members() : topology_.cell().mirror()).find(request.name);
  const bool live = row && member::is_live_status(row->status);
  if (!live && request.in_fleet && view_.stale()) return reply->finish("the directory is stale");
  if (live && (request.with_serf || speaks_extensions(row->versions)))
    reply->send(encode_fields(row->endpoint));
  reply->finish();
}

void RequestServer::serve(CellQuery query, const std::shared_ptr<Reply>& reply) {
  member::Member& cell = topology_.cell();
  member::QueryParams& params = query.params;
  if (const std::string error = member::validate_query_name(params); !error.empty())
    return reply->finish(error);
  const auto is_here = [&](const std::string& name) {
    return cell.mirror().row_of(name).has_value();
  };
  if (!params.nodes.empty() && std::ranges::none_of(params.nodes, is_here)) return reply->finish();
  params.timeout = Duration(query.timeout_ns);
  params.end_delay = std::chrono::milliseconds(query.end_delay_ms);
  const auto state = std::make_shared<QueryForwarder>(
      *this, topology_, *reply, std::min(query.ack_bytes_max, result_bytes_max),
      std::min(query.response_bytes_max, result_bytes_max));
  reply->state = state;
  QueryForwarder& results = *state;
  results.ticket = cell.queries().send_query(
      std::move(params),
      {.on_ack =
           [&results](std::string_view from) {
             results.add({true, std::string(from), {}});
           },
       .on_response =
           [&results](std::string_view from, std::string_view payload) {
             results.add({false, std::string(from), std::string(payload)});
           },
       .on_done = [&results] { results.finish(); }},
      [weak = std::weak_ptr(reply)](const std::string& error) {
        if (const auto open = weak.lock(); open && !error.empty()) open->finish(error);
      });
}

void RequestServer::serve(const CellKeyRequest& request, const std::shared_ptr<Reply>& reply) {
  ++key_requests_;
  request_keys(topology_.cell(), request, member::KeyManager::Origin::other_cell,
               [this, weak = std::weak_ptr(reply)](const member::KeyOutcome& outcome,
                                                   const std::string& error) {
                 --key_requests_;
                 const auto open = weak.lock();
                 if (!open) return;
                 CellKeyResult result = result_of(outcome);
                 if (!topology_.connected()) result.decliners = topology_.decliners().size();
                 open->send(encode_fields(result));
                 open->finish(error.empty() ? split_error() : error);
               });
}

// Responds with each name that it removes.
void RequestServer::serve(const CellForceLeave& request, const std::shared_ptr<Reply>& reply) {
  if (request.target == CellForceLeave::Target::copies) {
    // This directory may be the bridge that the caller asks next, and would no longer list the row.
    if (reap_inherited(topology_.backbone()->mirror(), request.name)) {
      topology_.backbone()->commands().send(
          commands::ForceLeave{.name = request.name, .prune = request.prune}, {});
    }
    if (view_.force_leave(request.name, request.prune)) reply->send(request.name);
    return reply->finish();
  }
  const bool on_backbone = request.target == CellForceLeave::Target::backbone;
  member::Member& cluster = on_backbone ? *topology_.backbone() : topology_.cell();
  const std::vector<std::string> names = members_to_remove(cluster, request);
  if (names.empty()) return reply->finish();
  const auto pending = std::make_shared<std::size_t>(names.size());
  for (const std::string& name : names) {
    const bool listed = cluster.mirror().row_of(name).has_value();
    if (on_backbone) reap_inherited(cluster.mirror(), name);
    cluster.commands().send(commands::ForceLeave{.name = name, .prune = request.prune},
                            [=, weak = std::weak_ptr(reply)](const events::Done& done) {
                              const std::string error = member::command_error(
                                  done, "timed out broadcasting node removal");
                              const auto open = weak.lock();
                              if (open && listed && error.empty()) open->send(name);
                              if (open && (--*pending == 0 || !error.empty())) open->finish(error);
                            });
  }
}

}  // namespace starling::fleet
