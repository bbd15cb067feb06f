#include "node/member/conflict/name_conflict.h"

#include <array>
#include <utility>

#include "core/base/endpoint.h"
#include "node/member/base/address_text.h"
#include "node/member/mirror/tag_sets.h"
#include "wire/serf_messages.h"

namespace starling::member {

namespace {

constexpr std::string_view vote_name = "_serf_conflict";

}  // namespace

std::string encode_conflict_vote(const MembersMirror& members, std::string_view name) {
  // Large enough for a name, the metadata and a few integers.
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  const std::optional<MemberView> member = members.find(name);
  if (!member) {
    encode(ConflictResponse{.address = {}, .name = {}, .tags = {}}, {}, out);
    return std::string(as_text(out.written()));
  }
  const Tags owned = decode_tags(member->tags);
  std::vector<Tag> tags;
  for (const auto& [key, value] : owned) tags.push_back({key, value});
  encode(ConflictResponse{.known = true,
                          .address = member->endpoint.address.bytes(),
                          .port = member->endpoint.port,
                          .name = member->name,
                          .versions = member->versions,
                          .status = static_cast<std::int64_t>(member->status),
                          .tags = {}},
         tags, out);
  return out.ok() ? std::string(as_text(out.written())) : std::string();
}

std::expected<void, std::string> VoteCount::add(std::string_view payload) {
  if (payload.empty() || payload.front() != static_cast<char>(SerfType::conflict_response)) {
    return std::unexpected("Invalid conflict query response type: " +
                           std::to_string(payload.empty() ? 0 : int{payload.front()}));
  }
  Scratch scratch;
  const auto member = decode_conflict_response(as_bytes(payload).subspan(1), scratch);
  if (!member) {
    return std::unexpected("Failed to decode conflict query response: " +
                           std::string(to_text(member.error().fault)));
  }
  ++responses_;
  if (unmapped(IpAddress(member->address)) == unmapped(own_.address) && member->port == own_.port) {
    ++matching_;
  }
  return {};
}

NameConflictResolver::NameConflictResolver(Context& context, QueryManager& query_manager,
                                           const MembersMirror& members, Options options)
    : context_(context),
      query_manager_(query_manager),
      members_(members),
      options_(std::move(options)) {
  query_manager_.on_internal(
      std::string(vote_name),
      [this](const SeenQuery& query, const QueryManager::Responder& respond) {
        cast_vote(query, respond);
      });
}

bool NameConflictResolver::is_local(std::string_view name) const {
  return name == options_.own_name || context_.host.hosts(name);
}

void NameConflictResolver::on_member(Instant at, const events::Member& event) {
  if (established_at_ != Instant::max() || !is_live_status(event.status)) return;
  if (!is_local(event.name)) established_at_ = at + established_after;
}

void NameConflictResolver::on_conflict(Instant at, const events::Conflict& event) {
  if (!options_.enabled || !is_local(event.name)) return;
  if (running_.contains(event.name)) return;
  if (running_.size() == votes_max) {
    return context_.log.refused("limit:name_votes").warn("serf: Too many name conflicts at once");
  }
  const std::string name(event.name);
  const std::optional<MemberView> row = members_.find(name);
  if (name != options_.own_name && !row) return;  // the member is being removed
  running_.insert(name);
  const auto votes =
      std::make_shared<VoteCount>(name == options_.own_name ? options_.own : row->endpoint);
  QueryParams params;
  params.name = vote_name;
  params.payload = name;
  QueryCallbacks callbacks;
  callbacks.on_response = [this, votes](std::string_view, std::string_view payload) {
    if (const auto added = votes->add(payload); !added)
      context_.log.refused("vote-response").err("serf: {}", added.error());
  };
  callbacks.on_done = [this, name, votes, claimant = event.endpoint,
                       established = at >= established_at_] {
    count(name, claimant, *votes, established);
  };
  query_manager_.send_query(std::move(params), std::move(callbacks),
                            [this, name](const std::string& error) {
                              if (error.empty()) return;
                              running_.erase(name);
                              context_.log.refused("vote-failed")
                                  .err("serf: Failed to start name resolution query: {}", error);
                            });
}

void NameConflictResolver::count(const std::string& name, const Endpoint& claimant,
                                 const VoteCount& votes, bool established) {
  running_.erase(name);
  if (votes.responses() == 0 && established && name == options_.own_name) {
    context_.log.routine("vote-result")
        .warn(
            "serf: No responses in name conflict resolution, keeping the name: name={}; stop or "
            "rename the other node",
            name);
    return;
  }
  if (votes.won()) {
    context_.log.routine("vote-result")
        .info("serf: majority in name conflict resolution [{} / {}]", votes.matching(),
              votes.responses());
    return;
  }
  if (!established && votes.responses() == 0) return give_up(name, votes);
  running_.insert(name);
  context_.commands.send(
      commands::PingMember{.at = claimant, .name = name},
      [this, name, claimant, votes](const events::Done& ping) {
        running_.erase(name);
        if (ping.result == CommandResult::ok || ping.result == CommandResult::no_capacity) {
          return give_up(name, votes);
        }
        context_.log.routine("vote-result")
            .warn("serf: Claimant does not respond, keeping the name: name={} claimant={}", name,
                  format_endpoint(claimant));
      });
}

void NameConflictResolver::give_up(const std::string& name, const VoteCount& votes) {
  if (name == options_.own_name) {
    context_.log.routine("vote-result")
        .warn("serf: minority in name conflict resolution, quitting [{} / {}]", votes.matching(),
              votes.responses());
  } else {
    context_.log.routine("vote-result")
        .warn("serf: minority in name conflict resolution of hosted member {} [{} / {}]", name,
              votes.matching(), votes.responses());
  }
  context_.host.on_name_lost(name);
}

void NameConflictResolver::cast_vote(const SeenQuery& query,
                                     const QueryManager::Responder& respond) {
  // Hosted members would all vote for their host, and outnumber its rival's peers.
  if (query.payload == options_.own_name) return;
  const std::string vote = encode_conflict_vote(members_, query.payload);
  respond.for_hosted(vote, query.payload);
  context_.log.routine("vote-query")
      .debug("serf: Got conflict resolution query for '{}'", query.payload);
  respond(vote, [this](const std::string& error) {
    if (!error.empty())
      context_.log.refused("vote-failed")
          .err("serf: Failed to respond to conflict query: {}", error);
  });
}

}  // namespace starling::member
