<?xml version="1.0"?>
<ruleset name="Fencepost">
  <rule ref="PSR12">
    <!-- An adapter is one file, with its functions and its main loop. -->
    <exclude name="PSR1.Files.SideEffects"/>
  </rule>
  <rule ref="Generic.PHP.RequireStrictTypes"/>
</ruleset>
