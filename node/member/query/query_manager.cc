#include "node/member/query/query_manager.h"

#include <utility>

#include "core/serf/query_filter.h"
#include "core/swim/versions.h"
#include "node/member/commands/command_error.h"
#include "node/member/mirror/tag_sets.h"

namespace starling::member {

namespace {

constexpr int query_protocol_min = 4;
// Hard limit on query size, regardless of configuration. Larger queries never enter the command
// ring.
constexpr std::size_t parts_bytes_max = 32'768;
// Time budget for filter evaluation per poll.
constexpr Duration filter_time_max = std::chrono::milliseconds(2);

// Offers begin after two intervals, or at once for a single member, which gossip would take longest
// to find. Each round visits the member list, if that is small enough.
constexpr Duration query_offer_interval_max = std::chrono::milliseconds(500);
constexpr std::uint32_t query_offer_rounds = 4;
constexpr std::size_t query_offers_max = 256, offered_cluster_members_max = 16'384;

Error with_prefix(const Error& error) {
  return error.empty() ? error : Error(error.code, "failed to respond to key query: " + error.text);
}

// Encodes the elements of Query::filters. Returns nullopt if they exceed the hard size limit.
std::optional<std::pair<std::string, std::uint32_t>> encode_filters(const QueryParams& params) {
  const std::vector<std::string_view> names(params.nodes.begin(), params.nodes.end());
  std::vector<TagFilter> tags;
  for (const auto& [tag, expression] : params.tags) tags.push_back({tag, expression});
  if (names.empty() && tags.empty()) return std::pair(std::string(), 0U);
  std::string buffer(parts_bytes_max, '\0'), scratch(parts_bytes_max, '\0');
  Writer out{std::as_writable_bytes(std::span(buffer))};
  const auto count = write_filters(names, tags, out, std::as_writable_bytes(std::span(scratch)));
  if (!count) return std::nullopt;
  buffer.resize(out.size());
  return std::pair(std::move(buffer), *count);
}

}  // namespace

void sign_query(const CommandSigner& signer, QueryParams& params) {
  if (!params.nodes.empty() && params.tags.empty()) params.tags["role"] = "";
  // send_query() rejects filters that cannot be encoded.
  if (const auto filters = encode_filters(params)) {
    params.payload = signer.sign({CommandKind::query, params.name, filters->first, params.payload});
  }
}

std::string validate_query_name(const QueryParams& params) {
  if (!params.name.starts_with(internal_query_prefix)) return "";
  if (params.name == ping_query && params.payload.empty()) return "";
  return "Queries cannot contain the '" + std::string(internal_query_prefix) + "' prefix";
}

void QueryManager::Responder::operator()(std::string payload, Done done) const {
  manager_->respond(number_, std::move(payload), std::move(done));
}

void QueryManager::Responder::for_all_members(const std::string& payload) const {
  manager_->respond(number_, payload, {});
  for_hosted(payload);
}

void QueryManager::Responder::for_hosted(const std::string& payload, std::string_view but) const {
  for (std::string& name : manager_->context_.host.hosted()) {
    if (name != but) manager_->respond(number_, payload, {}, std::move(name));
  }
}

bool QueryManager::Responder::fits(std::size_t payload_bytes) const {
  const std::size_t limit = manager_->options_.response_bytes_max;
  if (payload_bytes > limit) return false;
  std::string longest = manager_->options_.own_name;
  for (std::string& name : manager_->context_.host.hosted()) {
    if (name.size() > longest.size()) longest = std::move(name);
  }
  const std::string payload(payload_bytes, 'x');
  std::string buffer(limit + 1, '\0');
  Writer out{std::as_writable_bytes(std::span(buffer))};
  encode(
      QueryResponse{
          .time = time_, .id = id_, .from = longest, .flags = 0, .payload = as_bytes(payload)},
      out);
  return out.ok() && out.size() <= limit;
}

QueryManager::QueryManager(Context& context, const MembersMirror& members, Options options)
    : context_(context), members_(members), options_(std::move(options)) {}

QueryTicket QueryManager::send_query(QueryParams params, QueryCallbacks callbacks, Done asked) {
  const auto refuse = [&](const Error& error) {
    if (asked) asked(error);
    return QueryTicket{};
  };
  if (options_.protocol < query_protocol_min)
    return refuse({ErrorCode::unsupported, "Feature not supported"});
  auto filters = encode_filters(params);
  if (!filters || params.name.size() + params.payload.size() > parts_bytes_max) {
    return refuse({ErrorCode::too_large,
                   format_text("query exceeds limit of {} bytes", options_.query_bytes_max)});
  }
  if (!params.name.starts_with(internal_query_prefix) && params.sender.empty()) {
    // The engine reports the filters to the receivers only if they include a tag filter.
    const std::string_view reported = params.tags.empty() ? std::string_view() : filters->first;
    const std::string denial =
        context_.gate.check({CommandKind::query, params.name, reported, params.payload});
    if (!denial.empty()) return refuse({ErrorCode::denied, denial});
  }
  PendingResponses awaited = awaited_by(params);
  const commands::Query query{.name = params.name,
                              .payload = as_bytes(params.payload),
                              .filters = as_bytes(filters->first),
                              .filter_count = filters->second,
                              .timeout = params.timeout,
                              .want_acks = params.want_acks,
                              .relay_factor = params.relay_factor,
                              .sender = params.sender,
                              .id = params.id};
  const auto ticket = std::make_shared<QueryTicket>();
  *ticket = context_.commands.send(
      query, [this, ticket, asked = std::move(asked)](const events::Done& answer) {
        const Error error = command_error(answer, "");
        if (!error.empty()) open_.erase(*ticket);
        if (asked) asked(error);
      });
  const Duration interval =
      params.timeout > Duration::zero()
          ? std::min(params.timeout / (query_offer_rounds + 2), query_offer_interval_max)
          : query_offer_interval_max;
  Open& open = open_[*ticket] = {std::move(callbacks), std::move(awaited), std::move(params.nodes),
                                 interval, params.end_delay};
  if (!open.nodes.empty() || members_.size() <= offered_cluster_members_max) {
    if (open.nodes.empty()) open.replied = CountedSet<NameHash>(members_.living());
    if (open.nodes.empty() && !params.tags.empty())
      open.filters.emplace(BytesList(query.filters, query.filter_count),
                           context_.host.tag_compiler());
    open.offer =
        std::make_unique<Timer>(context_, [this, id = *ticket] { offer_to_silent_members(id); });
    open.offer->after(open.nodes.size() == 1 ? Duration::zero() : 2 * interval);
  }
  return *ticket;
}

bool QueryManager::is_silent(const Open& query, const MemberView& member) const {
  return is_live_status(member.status) && speaks_extensions(member.versions) &&
         member.name != options_.own_name && !query.replied.contains(hash_name(member.name)) &&
         !context_.host.hosts(member.name);
}

bool QueryManager::find_silent_targets(Open& query) const {
  // The listed tags can be outdated, so they decide only if too many members are silent.
  const bool by_tags = members_.living() > query.replied.size() + query_offers_max;
  if (by_tags && !query.filters) return false;
  const auto collect = [&](const MemberView& member) {
    if (is_silent(query, member) &&
        (!by_tags || query.filters->accepts(member.name, decode_tags(member.tags)).value_or(false)))
      query.silent.push_back(member.endpoint);
  };
  const Instant until = context_.host.now() + filter_time_max;
  for (std::size_t row = 0; row < MembersMirror::rows_per_poll; ++row) {
    if (!members_.visit_more(query.offer_walk, 1, collect) ||
        query.silent.size() > query_offers_max)
      return false;
    if (by_tags && context_.host.now() >= until) break;
  }
  return true;
}

void QueryManager::offer_to_silent_members(QueryTicket ticket) {
  Open& query = open_.at(ticket);
  if (query.nodes.empty() && find_silent_targets(query)) return query.offer->after({});
  if (query.silent.size() > query_offers_max) query.silent.clear();
  for (const std::string& name : query.nodes) {
    const std::optional<MemberView> member = members_.find(name);
    if (member && is_silent(query, *member)) query.silent.push_back(member->endpoint);
  }
  for (const Endpoint& to : std::exchange(query.silent, {}))
    context_.commands.send_best_effort(commands::OfferQuery{ticket, to});
  query.offer_walk = {};
  if (++query.offer_rounds < query_offer_rounds) return query.offer->after(query.offer_interval);
  query.offer = nullptr;
}

PendingResponses QueryManager::awaited_by(const QueryParams& params) const {
  PendingResponses awaited;
  // Only the members themselves know their current tags, so wait for the timeout.
  if (!params.tags.empty() && params.nodes.empty()) return awaited;
  for (const std::string& name : params.nodes) {
    const std::optional<MemberView> member = members_.find(name);
    // The member may be alive without this node knowing it, so wait for the timeout.
    if (!member || !is_live_status(member->status)) return awaited;
    awaited.targets.insert(static_cast<std::uint64_t>(hash_name(name)));
  }
  const std::size_t members = params.nodes.empty() ? members_.living() : awaited.targets.size();
  const bool internal = params.name.starts_with(internal_query_prefix);
  if (params.want_acks) awaited.acks = PendingResponses::Kind(members);
  if (params.name == ping_query) return awaited;
  awaited.responses = PendingResponses::Kind(members);
  // Hosted members respond only to internal queries, so other queries do not wait for them. Only
  // live ones are exempted: a hosted member that has just left was not counted in `members`.
  for (const std::string& name : internal ? std::vector<std::string>{} : context_.host.hosted()) {
    const NameHash hash = hash_name(name);
    const std::optional<MemberView> member = members_.find(name);
    const bool asked =
        params.nodes.empty() || awaited.targets.contains(static_cast<std::uint64_t>(hash));
    if (asked && member && is_live_status(member->status)) awaited.responses.exempt(hash);
  }
  return awaited;
}

void QueryManager::record_reply(QueryTicket ticket, Open& query, PendingResponses::Kind& awaited,
                                std::string_view from) {
  const std::optional<MemberView> member = members_.find(from);
  if (!member || !is_live_status(member->status)) return;
  if (query.offer) query.replied.add(hash_name(from));
  awaited.answered(hash_name(from));
  end_if_complete(ticket, query);
}

void QueryManager::end_if_complete(QueryTicket ticket, Open& query) {
  if (!query.awaited.complete()) return;
  query.awaited = {};  // send EndQuery only once
  context_.timers.after(query.end_delay, [&queue = context_.commands, ticket] {
    queue.send(commands::EndQuery{.query_request_id = ticket}, {});
  });
}

void QueryManager::on_member(std::string_view name, bool lived) {
  if (open_.empty()) return;
  const std::optional<MemberView> member = members_.find(name);
  const bool alive = member && is_live_status(member->status);
  if (alive == lived) return;
  for (auto& [ticket, query] : open_) {
    if (alive) {
      query.awaited.member_joined(name);
    } else {
      query.awaited.member_gone(name);
      end_if_complete(ticket, query);
    }
  }
}

void QueryManager::forget(QueryTicket ticket) {
  open_.erase(ticket);
}

QueryManager::~QueryManager() {
  context_.timers.cancel(filter_timer_);
}

void QueryManager::respond(std::uint64_t number, std::string payload, Done done,
                           std::string member) {
  if (payload.size() > options_.response_bytes_max) {
    if (done) {
      done(with_prefix(
          {ErrorCode::too_large,
           "response exceeds limit of " + std::to_string(options_.response_bytes_max) + " bytes"}));
    }
    return;
  }
  const commands::Respond response{.query = number, .name = member, .payload = as_bytes(payload)};
  context_.commands.send(response, [done = std::move(done)](const events::Done& answer) {
    if (done) done(with_prefix(command_error(answer, "")));
  });
}

void QueryManager::on_internal(std::string name, InternalResponder responder) {
  internal_[std::move(name)] = std::move(responder);
}

// Callbacks are copied or moved before the call, because any of them may call forget().
void QueryManager::on_event(const events::QueryAck& event) {
  const auto at = open_.find(event.request_id);
  if (at == open_.end()) return;
  record_reply(at->first, at->second, at->second.awaited.acks, event.from);
  if (const auto on_ack = at->second.callbacks.on_ack) on_ack(event.from);
}

void QueryManager::on_event(const events::QueryResponse& event) {
  const auto at = open_.find(event.request_id);
  if (at == open_.end()) return;
  record_reply(at->first, at->second, at->second.awaited.responses, event.from);
  if (const auto on_response = at->second.callbacks.on_response) {
    on_response(event.from, as_text(event.payload));
  }
}

void QueryManager::on_event(const events::QueryDone& event) {
  const auto at = open_.find(event.request_id);
  if (at == open_.end()) return;
  const auto on_done = std::move(at->second.callbacks.on_done);
  open_.erase(at);
  if (on_done) on_done();
}

bool QueryManager::match_and_ack(const PendingQuery& pending, const std::string& member) {
  const std::optional<MemberView> row = members_.find(member);
  const auto matches = pending.filters->accepts(member, row ? decode_tags(row->tags) : Tags{});
  if (!matches.has_value()) {
    context_.log.refused("limit:query_filters")
        .warn("serf: Dropping query: its tag filters take too many steps: from={}; shorten them",
              pending.query.from);
  }
  if (!matches.value_or(false)) return false;
  if ((pending.query.flags & Query::flag_ack) == 0) return true;
  context_.commands.send(commands::Acknowledge{.query = pending.query.number, .name = member}, {});
  return true;
}

void QueryManager::filter_batch() {
  const Instant began = context_.host.now();
  const auto time_is_up = [&] {
    return filter_time_ + (context_.host.now() - began) >= filter_time_max;
  };
  while (!pending_.empty() && !time_is_up()) filter_next_member();
  filter_time_ += context_.host.now() - began;
  if (filter_timer_ != 0) return;
  filter_timer_ = context_.timers.after(Duration::zero(), [this] {
    filter_timer_ = 0;
    filter_time_ = Duration::zero();
    if (!pending_.empty()) filter_batch();
  });
}

// Evaluates the filters of the oldest pending query for its next member.
void QueryManager::filter_next_member() {
  PendingQuery& first = pending_.front();
  if (!first.filters) {
    first.filters.emplace(BytesList(as_bytes(first.raw_filters), first.filter_count),
                          context_.host.tag_compiler());
    if (const std::string& error = first.filters->error(); !error.empty()) {
      context_.log.refused("query-filter").warn("serf: {}", error);
      pending_.pop_front();
      return;
    }
    first.members = context_.host.hosted();
    first.members.push_back(options_.own_name);
  }
  const std::string member = std::move(first.members.back());
  first.members.pop_back();
  const bool is_local = member == options_.own_name;
  std::optional<SeenQuery> matching;
  if (match_and_ack(first, member) && is_local) matching = first.query;
  if (first.members.empty()) pending_.pop_front();
  if (matching) dispatch(std::move(*matching));
}

void QueryManager::on_event(const events::Query& event, std::string_view signer) {
  SeenQuery query{.number = event.number,
                  .time = event.time,
                  .id = event.id,
                  .deadline = event.deadline,
                  .name = std::string(event.name),
                  .payload = std::string(as_text(event.payload)),
                  .flags = event.flags,
                  .from = std::string(event.from),
                  .requester = event.requester,
                  .relayed = event.relayed,
                  .signer = std::string(signer)};
  if (event.filter_count == 0) return dispatch(std::move(query));
  if (pending_.size() == pending_queries_max) {
    return context_.log.refused("limit:query_filters")
        .warn("serf: Dropping query: too many queries await filter evaluation");
  }
  pending_.push_back({.query = std::move(query),
                      .raw_filters = std::string(as_text(event.filters)),
                      .filter_count = event.filter_count});
  filter_batch();
}

void QueryManager::dispatch(SeenQuery query) {
  if (!query.name.starts_with(internal_query_prefix))
    return context_.host.on_query(std::move(query));
  if (query.name == ping_query) return;  // a ping needs only the ack
  const auto responder = internal_.find(query.name);
  if (responder == internal_.end()) {
    context_.log.refused("query-unhandled")
        .warn("serf: Unhandled internal query '{}'",
              std::string_view(query.name).substr(internal_query_prefix.size()));
    return;
  }
  const Responder answer(*this, query);
  responder->second(query, answer);
}

}  // namespace starling::member
