#include "node/fleet/requests.h"

#include <algorithm>
#include <ranges>

#include "core/swim/scaling.h"
#include "node/fleet/placement.h"
#include "node/member/base/go_text.h"

namespace starling::fleet {

namespace {

constexpr Duration decliners_timeout = std::chrono::seconds(2);
constexpr std::string_view missed_in_move =
    "members may have missed the query while they moved to another cell";

bool has_movers(const CellInfo& cell) {
  return cell.summary.has_decliners && is_assigned_in(cell.name, cell.zone);
}

void add_key_result(const CellKeyResult& result, const Keyring& own, member::KeyOutcome& total) {
  total.num_nodes += result.members;
  total.num_resp += result.responses;
  total.num_err += result.failures;
  total.messages.insert(result.messages.begin(), result.messages.end());
  if (!total.keys) return;
  for (const auto& [fingerprint, count] : result.keys) {
    const auto key = std::ranges::find(own.keys(), fingerprint, member::key_fingerprint);
    const bool known = key != own.keys().end();
    (*total.keys)[known ? member::base64_encode(as_text(key->bytes())) : fingerprint] += count;
  }
}

// Returns the default timeout of a flat cluster of the fleet's size, so that the members of a small
// cell have as long to respond. Gossip stays within cells, so the timeout need not grow further.
Duration fleet_query_timeout(member::Member& own, const std::vector<CellInfo>& cells) {
  constexpr std::uint64_t counted_members_max = 9'999;
  std::uint64_t members = 0;
  for (const CellInfo& cell : cells) members += cell.bridges.empty() ? 0 : cell.summary.alive;
  members = std::max<std::uint64_t>(std::min(members, counted_members_max), own.mirror().living());
  const EngineOptions& options = own.engine().options();
  return options.swim.gossip_interval *
         retransmit_limit(options.serf.query_timeout_mult, static_cast<std::uint32_t>(members));
}

// A member that moves during a query can reply in both cells.
template <class... Rest>
void drop_repeats(std::function<void(std::string_view, Rest...)>& report) {
  if (!report) return;
  report = [report, seen = std::make_shared<std::set<NameHash>>()](std::string_view from,
                                                                   Rest... rest) {
    if (seen->insert(hash_name(from)).second) report(from, rest...);
  };
}

void report_query_result(const member::QueryCallbacks& callbacks, std::string_view cell,
                         Bytes response) {
  const auto result = read_message<CellQueryResult>(response);
  if (!result) return;
  if (!result->ack) {
    if (callbacks.on_response) callbacks.on_response(result->from, result->payload);
  } else if (!result->from.empty()) {
    if (callbacks.on_ack) callbacks.on_ack(result->from);
  } else if (const auto acks = read_message<std::uint32_t>(as_bytes(result->payload))) {
    if (callbacks.on_counted_acks) return callbacks.on_counted_acks(cell, *acks);
    callbacks.on_incomplete(
        cell, member::format_text("{} further acks exceed the size limit; use a filter", *acks));
  }
}

}  // namespace

void Requests::call(Id id, const CellInfo& cell, std::string request) {
  FanOut& fan_out = open_.at(id);
  if (cell.bridges.empty()) return call_without_bridges(id, cell, std::move(request));
  ++fan_out.pending;
  const auto end = [this, id, &fan_out, cell, request](std::string_view error) {
    // The bridges, or the whole cell, may have departed since they were listed.
    const bool departed = error == Call::refusal || error == Call::silence || error == Call::lost;
    if (departed && collects_replies(fan_out.kind) &&
        fan_out.reviewed.insert(member::format_text("{}: {}", cell.name, error)).second) {
      review_cell(id, cell, request, std::string(error));
    } else if (!error.empty()) {
      fan_out.on_failure(cell.name, error);
    }
    if (!departed) fan_out.reached.insert(cell.name);
    finish_step(id);
  };
  fan_out.calls.emplace_back(
      channels_,
      Call::Options{.kind = fan_out.kind,
                    .servers = cell.bridges,
                    .cell = cell.name,
                    .request = std::move(request),
                    .response_timeout = fan_out.timeout,
                    .response_bytes_max =
                        std::size_t{2} * RequestServer::result_bytes_max + Call::message_bytes_max,
                    .on_response = std::bind_front(std::cref(fan_out.on_response), cell.name),
                    .on_end = end});
}

// Any agent serves its cell until new bridges have joined the backbone.
void Requests::call_without_bridges(Id id, const CellInfo& cell, std::string request) {
  if (open_.at(id).kind == ChannelKind::force_leave) {
    return open_.at(id).on_failure(
        cell.name, member::format_text("it has no bridge; if it will not return, remove {}{}",
                                       cell_name_prefix, cell.name));
  }
  find_survivors(id, cell, [=, this, request = std::move(request)](const auto& present) {
    call(id, {.name = cell.name, .bridges = present}, request);
  });
}

void Requests::find_survivors(Id id, const CellInfo& cell, Survivors found) {
  FanOut& fan_out = open_.at(id);
  ++fan_out.pending;
  const auto done = [this, id, cell, found](const std::vector<Endpoint>& present) {
    if (!present.empty()) {
      found(present);
    } else if (collects_replies(open_.at(id).kind)) {
      omit_if_failed(id, cell);
    }
    finish_step(id);
  };
  member::Member& own = topology_.cell();
  fan_out.roll_calls.emplace_back(
      roll_calls_,
      RollCall::Options{.cell = cell.name,
                        .agents = cell.candidates,
                        .interval = RollCall::interval_for(own.mirror().find(own.name())->tags),
                        .done = done});
}

// A roll call covers only a part of a large cell, and no Serf member. The other members have failed
// if a directory has seen that, or if all could have become bridges, none has, and no directory
// knows of a survivor. A query omits a cell of agents unless a directory suspects one.
void Requests::omit_if_failed(Id id, const CellInfo& info) {
  ++open_.at(id).pending;
  const auto has_survivor = std::make_shared<bool>();
  const bool needs_proof = open_.at(id).kind == ChannelKind::keys || info.summary.serf;
  const auto on_response = [=](Bytes state) {
    *has_survivor = needs_proof || as_text(state) == cell_responds;
  };
  // Serf members never become bridges.
  const bool needs_directory = info.summary.serf || !roster_.directories().empty();
  const bool abandoned = info.abandoned && !info.summary.serf && !info.summary.has_decliners;
  const auto end = [=, this, cell = info.name](std::string_view error) {
    const bool unknown = error == cell_unknown || !needs_directory;
    if (*has_survivor || (needs_proof && !(error.empty() || (abandoned && unknown)))) {
      open_.at(id).on_failure(
          cell, member::format_text("it has no bridge, but may have live members; retry later, or "
                                    "if it will not return, run 'starling force-leave {}{}'",
                                    cell_name_prefix, cell));
    } else if (open_.at(id).kind == ChannelKind::keys) {
      channels_.context()
          .log.refused("failed cell")
          .warn(
              "fleet: A key request omits a failed cell: cell={}; it needs a current key to return",
              cell);
    }
    finish_step(id);
  };
  if (info.summary.hosts <= info.candidates.size() || !(needs_proof || needs_directory))
    return end({});
  open_.at(id).calls.emplace_back(channels_, Call::Options{.kind = ChannelKind::cell_failure,
                                                           .servers = roster_.directories(),
                                                           .request = info.name,
                                                           .failover = true,
                                                           .on_response = on_response,
                                                           .on_end = end});
}

void Requests::call_other_cells(Id id, const std::vector<CellInfo>& cells,
                                const std::string& request) {
  for (const CellInfo& cell : cells) {
    if (cell.name != topology_.options().cell) call(id, cell, request);
  }
}

void Requests::finish_step(Id id) {
  if (--open_.at(id).pending > 0) return;
  if (const auto last_step = std::exchange(open_.at(id).last_step, nullptr)) {
    open_.at(id).pending = 1;
    return last_step();
  }
  const auto finished = open_.extract(id);
  if (finished.mapped().on_done) finished.mapped().on_done();
}

member::QueryTicket Requests::send_query(member::QueryParams params,
                                         member::QueryCallbacks callbacks, Done asked,
                                         bool is_cell_only) {
  const Id id = ++last_id_;
  // A restored virtual machine repeats its random numbers, and a member that has just entered its
  // cell runs each id only once.
  params.id = static_cast<std::uint32_t>(1 + (rng_.next() ^ channels_.context().host.wall_us()) %
                                                 ((1u << 31) - 1));
  const std::size_t ack_bytes_max = callbacks.named_ack_bytes_max;
  if (!callbacks.on_incomplete) callbacks.on_incomplete = [](std::string_view, std::string_view) {};
  drop_repeats(callbacks.on_ack);
  drop_repeats(callbacks.on_response);
  if (!params.nodes.empty()) await_named_members(id, params, callbacks);
  open_[id] = {ChannelKind::query, std::bind_front(report_query_result, callbacks),
               callbacks.on_incomplete, callbacks.on_done};
  callbacks.on_done = [this, id] {
    if (FanOut& fan_out = open_.at(id); fan_out.local_cell != topology_.options().cell)
      fan_out.on_failure(fan_out.local_cell, missed_in_move);
    finish_step(id);
  };
  const auto is_local = [this](const std::string& name) {
    const auto row = topology_.cell().mirror().find(name);
    return row && member::is_live_status(row->status);
  };
  const bool crosses =
      !is_cell_only && (params.nodes.empty() || !std::ranges::all_of(params.nodes, is_local));
  // The local engine validates the query before other cells receive it.
  const auto start = [=, this](const member::QueryParams& sent,
                               std::optional<CellList::Result> cells) {
    open_.at(id).local_cell = topology_.options().cell;
    const member::QueryTicket local =
        topology_.cell().queries().send_query(sent, callbacks, [=, this](const Error& error) {
          if (!error.empty()) open_.erase(id);
          if (open_.contains(id) && crosses) {
            ++open_.at(id).pending;
            const CellList::Done go_on =
                std::bind_front(&Requests::query_other_cells, this, id, sent, ack_bytes_max);
            cells ? go_on(*cells) : cells_.fetch(go_on);
          }
          asked(error);
        });
    if (open_.contains(id)) open_.at(id).local_query = local;
  };
  if (params.timeout > Duration::zero() || !crosses) {
    start(params, std::nullopt);
    return id;
  }
  cells_.fetch([=, this, timed = params](const CellList::Result& cells) mutable {
    if (!open_.contains(id)) return;
    timed.timeout = fleet_query_timeout(topology_.cell(), cells.value_or(std::vector<CellInfo>()));
    start(timed, cells);
  });
  return id;
}

// Each cell waits until the timeout for a name that it does not list, so only the sender can tell
// that all named members have replied.
void Requests::await_named_members(Id id, const member::QueryParams& params,
                                   member::QueryCallbacks& callbacks) {
  using member::PendingResponses;
  const auto awaited = std::make_shared<PendingResponses>();
  for (const std::string& name : params.nodes) awaited->targets.insert(to_number(hash_name(name)));
  const PendingResponses::Kind all(awaited->targets.size());
  if (params.want_acks) awaited->acks = all;
  if (params.name != member::ping_query) awaited->responses = all;
  const auto record = [this, id, awaited, delay = params.end_delay](
                          PendingResponses::Kind PendingResponses::*kind, std::string_view from) {
    if (!awaited->targets.contains(to_number(hash_name(from)))) return;
    ((*awaited).*kind).answered(hash_name(from));
    if (!awaited->complete()) return;
    *awaited = {};
    channels_.context().timers.after(delay, [this, id] { end_query(id); });
  };
  callbacks.on_ack = [record, report = callbacks.on_ack](std::string_view from) {
    record(&PendingResponses::acks, from);
    if (report) report(from);
  };
  callbacks.on_response = [record, report = callbacks.on_response](std::string_view from,
                                                                   std::string_view payload) {
    record(&PendingResponses::responses, from);
    if (report) report(from, payload);
  };
}

// The other cells end their queries when the calls close.
void Requests::end_query(Id id) {
  if (!open_.contains(id)) return;
  const std::function<void()> on_done = std::move(open_.at(id).on_done);
  topology_.cell().commands().send(commands::EndQuery{open_.at(id).local_query}, {});
  forget(id);
  if (on_done) on_done();
}

void Requests::query_other_cells(Id id, const member::QueryParams& params,
                                 std::size_t ack_bytes_max, const CellList::Result& cells) {
  if (!open_.contains(id)) return;
  open_.at(id).timeout =
      std::min<Duration>(params.timeout, std::chrono::years(1)) + Channels::timeout;
  if (cells) {
    const auto share = [&](std::size_t bytes) {
      return static_cast<std::uint32_t>(bytes / std::max<std::size_t>(cells->size(), 1));
    };
    CellQuery query{params, params.timeout.count(), share(ack_bytes_max), share(response_bytes_max),
                    static_cast<std::uint16_t>(params.end_delay / std::chrono::milliseconds(1))};
    query.params.sender = topology_.cell().name();
    FanOut& fan_out = open_.at(id);
    fan_out.on_failure = [&fan_out, report = fan_out.on_failure](auto cell, auto error) {
      if (fan_out.failed.emplace(cell).second) report(cell, error);
    };
    const std::string request = encode_fields(query);
    for (const CellInfo& cell : *cells) {
      if (cell.name != fan_out.local_cell) call(id, cell, request);
    }
    if (std::ranges::any_of(*cells, has_movers))
      open_.at(id).last_step = std::bind_front(&Requests::report_moves, this, id,
                                               channels_.context().host.now(), *cells);
  } else {
    open_.at(id).on_failure("*", cells.error());
  }
  finish_step(id);
}

// Most queries need no directory, because each cell has responded at the first attempt.
void Requests::report_moves(Id id, Instant began, std::vector<CellInfo> cells) {
  const auto was_lost = [](const CellInfo& cell) {
    return has_movers(cell) && cell.bridges.empty();
  };
  if (std::erase_if(cells, was_lost) == 0 && open_.at(id).reviewed.empty()) return finish_step(id);
  count_decliners(began, cells, [this, id](const Decliners& decliners) {
    for (const auto& [cell, count] : decliners) {
      if (open_.contains(id) && cell != open_.at(id).local_cell &&
          (count == UINT64_MAX || !open_.at(id).reached.contains(cell)))
        open_.at(id).on_failure(cell, missed_in_move);
    }
    if (open_.contains(id)) finish_step(id);
  });
}

void Requests::forget(member::QueryTicket ticket) {
  const auto fan_out = open_.extract(ticket);
  topology_.cell().queries().forget(fan_out ? fan_out.mapped().local_query : ticket);
}

void Requests::request_keys(const CellKeyRequest& request, member::KeyManager::Done done) {
  cells_.fetch([=, this, began = channels_.context().host.now()](const CellList::Result& cells) {
    if (!cells) return done({}, cells.error());
    const auto go_on = [=, this, all = *cells](const member::KeyOutcome& local,
                                               const Error& error) {
      // No member of this cell has accepted the request, so it is invalid or denied.
      if (local.num_err == local.num_resp) return done(local, error);
      request_remote_keys(request, began, all, local, error, done);
    };
    fleet::request_keys(topology_.cell(), request, member::KeyManager::Origin::client, go_on);
  });
}

void Requests::request_remote_keys(const CellKeyRequest& request, Instant began,
                                   const std::vector<CellInfo>& cells, member::KeyOutcome local,
                                   const std::string& local_error, member::KeyManager::Done done) {
  const auto total = std::make_shared<member::KeyOutcome>(std::move(local));
  const auto failed_cells = std::make_shared<std::size_t>();
  // A cell can be called again, and its last result counts.
  const auto results = std::make_shared<std::map<std::string, CellKeyResult>>();
  const auto add = [results](std::string_view cell, Bytes response) {
    if (auto result = read_message<CellKeyResult>(response))
      (*results)[std::string(cell)] = std::move(*result);
  };
  const auto fail = [total, failed_cells](std::string_view cell, std::string_view error) {
    total->messages[std::string(cell_name_prefix).append(cell)] = error;
    ++*failed_cells;
  };
  const auto finish = [=, this, count = cells.size()](const Decliners& decliners) {
    for (const auto& [cell, expected] : decliners) {
      const auto result = results->find(cell);
      if (cell != topology_.options().cell &&
          (result == results->end() || result->second.decliners < expected))
        fail(cell,
             member::format_text(
                 "members may have missed the request while they lacked a bridge; retry, start an "
                 "agent in that cell, or if it will not return, run 'starling force-leave {}{}'",
                 cell_name_prefix, cell));
    }
    for (const auto& [cell, result] : *results)
      add_key_result(result, topology_.cell().keys().keyring(), *total);
    done(*total, *failed_cells == 0
                     ? ""
                     : member::format_text("{}/{} cells reported failure", *failed_cells, count));
  };
  const auto check = [=, this] {
    *failed_cells > 0 ? finish({}) : count_decliners(began, cells, finish);
  };
  if (!local_error.empty()) fail(topology_.options().cell, local_error);
  const Id id = ++last_id_;
  open_[id] = {ChannelKind::keys, add, fail, check};
  call_other_cells(id, cells, encode_fields(request));
  finish_step(id);
}

// A member that moves can miss a request in both cells, and the backbone may list neither. Only a
// directory knows all such members. Without one, each cell that has published any needs a bridge.
void Requests::count_decliners(Instant began, const std::vector<CellInfo>& cells,
                               std::function<void(const Decliners&)> done) {
  const auto judge_by_bridges = [=, this] {
    if (std::ranges::none_of(cells, has_movers)) return done({});
    cells_.fetch([=](const CellList::Result& listed) {
      Decliners lost;
      for (const CellInfo& cell : cells | std::views::filter(has_movers)) {
        const auto keeps_bridge = [&](const CellInfo& now) {
          return now.name == cell.name &&
                 std::ranges::find_first_of(now.bridges, cell.bridges) != now.bridges.end();
        };
        if (!listed || std::ranges::none_of(*listed, keeps_bridge)) lost[cell.name] = UINT64_MAX;
      }
      done(lost);
    });
  };
  if (roster_.directories().empty()) return judge_by_bridges();
  const auto counted = std::make_shared<Decliners>();
  const auto add = [=, this](Bytes response) {
    using Count = std::pair<std::string, std::pair<std::uint64_t, Duration::rep>>;
    const auto decoded = read_message<Count>(response);
    if (!decoded) return;
    const auto [members, move_age] = decoded->second;
    const bool has_moved = Duration(move_age) <= channels_.context().host.now() - began;
    if (has_moved || members > 0) (*counted)[decoded->first] = has_moved ? UINT64_MAX : members;
  };
  const Id id = ++last_id_;
  const auto end = [=, this](std::string_view error) {
    open_.at(id).on_done = [=, has_counts = error.empty()] {
      has_counts ? done(*counted) : judge_by_bridges();
    };
    finish_step(id);
  };
  open_[id].calls.emplace_back(channels_, Call::Options{.kind = ChannelKind::decliners,
                                                        .servers = roster_.directories(),
                                                        .accept_timeout = decliners_timeout,
                                                        .response_timeout = decliners_timeout,
                                                        .on_response = add,
                                                        .on_end = end});
}

// In a large fleet, some bridge fails during most requests. A cell that has meanwhile left or
// failed does not count. Otherwise its present bridges are called, once for each error, unless the
// members may have run a query.
void Requests::review_cell(Id id, const CellInfo& called, const std::string& request,
                           const std::string& error) {
  ++open_.at(id).pending;
  cells_.fetch([=, this](const CellList::Result& cells) {
    if (!open_.contains(id)) return;
    const auto fail = [=, this](const auto&...) { open_.at(id).on_failure(called.name, error); };
    const bool is_query = open_.at(id).kind == ChannelKind::query;
    if (!cells) {
      fail();
    } else if (const auto cell = std::ranges::find(*cells, called.name, &CellInfo::name);
               cell == cells->end()) {
      // It has left the fleet.
    } else if (is_query && error == Call::lost) {
      cell->bridges.empty() ? find_survivors(id, *cell, fail) : fail();
    } else {
      const bool unchanged = is_query && error == Call::silence && cell->bridges == called.bridges;
      unchanged ? fail() : call(id, *cell, request);
    }
    finish_step(id);
  });
}

void Requests::force_leave(const std::string& name, bool prune, Done done, bool is_remembered) {
  cells_.fetch([=, this](const CellList::Result& cells) {
    if (!cells) return done(cells.error());
    const bool names_cell = name.starts_with(cell_name_prefix);
    std::string unknown;  // the directories may still list the members of such a cell
    if (names_cell) {
      const std::string cell = name.substr(cell_name_prefix.size());
      const auto found = std::ranges::find(*cells, cell, &CellInfo::name);
      if (found == cells->end()) unknown = "unknown cell " + cell + "; see 'starling cells'";
      if (!unknown.empty() && !prune && !is_remembered) return done(unknown);
      if (unknown.empty() && !found->bridges.empty())
        return done("cell " + cell + " has live bridges");
      if (!unknown.empty()) unknown += "; subscribers that still listed it have the request";
    }
    // The failure of a cell matters only if no other cell lists the member.
    struct Outcome {
      bool by_cell = false, by_directory = false;
      std::string cell_error, directory_error;
    };
    const auto outcome = std::make_shared<Outcome>();
    outcome->by_directory = is_remembered && !roster_.directories().empty();
    outcome->cell_error =
        roster_.has_lost_directories() && !(names_cell && unknown.empty())
            ? "no reachable cell lists this name, and no directory is alive; retry once one is"
            : unknown;
    const auto on_removal = [outcome](std::string_view cell, Bytes) {
      (cell.empty() ? outcome->by_directory : outcome->by_cell) = true;
    };
    // A cell without bridges may be that of a directory that is down.
    const bool blames_cells = names_cell || outcome->cell_error.empty();
    const auto on_failure = [=](std::string_view cell, std::string_view reason) {
      if (cell.empty()) {
        outcome->directory_error = member::format_text("a directory: {}; retry", reason);
      } else if (blames_cells) {
        outcome->cell_error = member::format_text("cell {}: {}", cell, reason);
      }
    };
    const Id id = ++last_id_;
    open_[id] = {ChannelKind::force_leave, on_removal, on_failure, [outcome, done] {
                   done(outcome->by_directory ? outcome->directory_error
                        : outcome->by_cell    ? ""
                                              : outcome->cell_error);
                 }};
    remove_copies(id, roster_.directories(), name, prune);
    for (const CellInfo& cell : *cells) {
      if (!names_cell) call(id, cell, encode_fields(CellForceLeave{name, prune}));
      // A failed sequencer keeps its topics in each cell whose bridges have inherited its row.
      if (roster_.lists(name) && cell.name != topology_.options().cell)
        remove_copies(id, cell.bridges, name, prune, cell.name);
      if (cell.name != topology_.options().cell) continue;
      // A bridge that has inherited a row learns of no forced leave by gossip, so each one is
      // called.
      std::vector<Endpoint> bridges = cell.bridges;
      const Endpoint& self = topology_.options().advertise;
      if (topology_.has_backbone_table() && std::ranges::count(bridges, self) == 0)
        bridges.push_back(self);
      const std::string request =
          encode_fields(CellForceLeave{name, prune, CellForceLeave::Target::backbone});
      if (!(names_cell || roster_.lists(name)) || bridges.empty()) {
        call(id, cell, request);
        continue;
      }
      for (const Endpoint& bridge : bridges)
        call(id, {.name = cell.name, .bridges = {bridge}}, request);
    }
    finish_step(id);
  });
}

// Only directories and their subscribers list the members of a lost cell, and those that departed
// before their bridges restarted.
void Requests::remove_copies(Id id, const std::vector<Endpoint>& servers, const std::string& name,
                             bool prune, const std::string& cell) {
  const CellForceLeave request{name, prune, CellForceLeave::Target::copies};
  for (const Endpoint& server : servers)
    call(id, {.name = cell, .bridges = {server}}, encode_fields(request));
}

void Requests::force_leave_at_directories(const std::string& name, bool prune) {
  const Id id = ++last_id_;
  const auto warn = [this, name](std::string_view, std::string_view error) {
    channels_.context()
        .log.refused("forced leave")
        .warn("fleet: A directory has missed a forced leave: name={}: {}; repeat it", name, error);
  };
  open_[id] = {ChannelKind::force_leave, [](std::string_view, Bytes) {}, warn, {}};
  remove_copies(id, roster_.directories(), name, prune);
  finish_step(id);
}

void Requests::locate(const std::string& name, const Located& done) {
  const auto ask_cells = [this, name, done] {
    cells_.fetch([this, name, done](const CellList::Result& cells) {
      cells ? locate_in(*cells, {name}, done) : done(std::unexpected(Error(cells.error())));
    });
  };
  if (roster_.directories().empty()) return ask_cells();
  locate_in({{.bridges = roster_.directories()}}, {name, true}, [=](const auto& address) {
    address || address.error().code == ErrorCode::not_found ? done(address) : ask_cells();
  });
}

void Requests::locate_listed(const std::string& name, const Located& done) {
  if (roster_.directories().empty()) return done(std::unexpected(Error("no directory is alive")));
  locate_in({{.bridges = roster_.directories()}},
            {.name = name, .in_fleet = true, .with_serf = true}, done);
}

// The first address ends the wait, so that an unreachable cell does not delay it.
void Requests::locate_in(const std::vector<CellInfo>& servers, const LocateRequest& request,
                         Located done) {
  const auto report = [once = std::make_shared<Located>(std::move(done))](const auto& result) {
    if (*once) std::exchange(*once, nullptr)(result);
  };
  const auto error = std::make_shared<Error>(ErrorCode::not_found, "no live member has this name");
  const Id id = ++last_id_;
  open_[id] = {.kind = ChannelKind::locate,
               .on_response =
                   [=, this](std::string_view, Bytes response) {
                     const auto address = read_message<Endpoint>(response);
                     if (!address) return;
                     channels_.context().timers.after({}, [this, id] { open_.erase(id); });
                     report(*address);
                   },
               .on_failure =
                   [error](std::string_view cell, std::string_view reason) {
                     *error = member::format_text("failed to locate the member: cell={}: {}", cell,
                                                  reason);
                   },
               .on_done = [report, error] { report(std::unexpected(*error)); },
               .timeout = Channels::timeout};
  call_other_cells(id, servers, encode_fields(request));
  finish_step(id);
}

}  // namespace starling::fleet
