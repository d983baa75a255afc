# frozen_string_literal: true

# Reports the stacks of a Ruby process, as `stacks.rs` describes. RUBYOPT requires it.

directory = ENV.fetch('FENCEPOST_STACKS')

trap('URG') do
  question = "#{directory}/#{Process.pid}.question"
  next unless File.exist?(question)

  stacks = Thread.list.map do |thread|
    frames = (thread.backtrace_locations || []).reject { |frame| frame.path == __FILE__ }
    # A method in C has the file and the line of its caller.
    frames = frames.chunk { |frame| [frame.path, frame.lineno] }.map { |_, alike| alike.last }
    frames.map { |frame| "#{frame.absolute_path || frame.path}\t#{frame.lineno}\t#{frame.base_label}\n" }.join
  end
  File.write(File.readlines(question, chomp: true).first, stacks.join("\n"))
  File.delete(question)
end
